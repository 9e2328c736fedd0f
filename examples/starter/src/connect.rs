//! The managers of clients and operators, whose nodes are the peers in `--peers`.

use std::error::Error;
use std::time::Duration;

use gorums_runtime::{Manager, ManagerBuilder};

use crate::options::Options;

/// Returns a manager with a client's certificate, whose calls have the given `timeout`.
pub async fn as_client(options: &Options, timeout: Duration) -> Result<Manager, Box<dyn Error>> {
    let builder = builder(options, timeout)?;
    #[cfg(feature = "tls")]
    let builder = match &options.tls {
        Some(dir) => builder.tls(crate::tls::Files::read(dir, "client.pem")?.credentials()?),
        None => builder,
    };

    Ok(builder.connect_lazy().await?)
}

/// Returns a manager that may change the members. It has the certificate of the first of the peers
/// `signers` that has one in the directory.
#[cfg_attr(not(feature = "tls"), expect(unused_variables))]
pub async fn as_operator(
    options: &Options,
    signers: &[u32],
    timeout: Duration,
) -> Result<Manager, Box<dyn Error>> {
    let builder = builder(options, timeout)?;
    #[cfg(feature = "tls")]
    let builder = match &options.tls {
        Some(dir) => builder.tls(crate::tls::Files::read_any_peer(dir, signers)?.credentials()?),
        None => builder,
    };

    Ok(builder.connect_lazy().await?)
}

fn builder(options: &Options, timeout: Duration) -> Result<ManagerBuilder, &'static str> {
    Ok(Manager::builder()
        .nodes(options.peers())
        .cluster(options.cluster()?)
        .default_timeout(timeout))
}
