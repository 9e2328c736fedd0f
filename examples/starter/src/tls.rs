//! Loads TLS credentials from a directory.

use std::error::Error;
use std::fs;
use std::path::Path;

use gorums_runtime::Credentials;

/// Reads the certificate and the private key in the file `own`, and the CA certificate in `ca.pem`.
pub fn credentials(dir: &Path, own: &str) -> Result<Credentials, Box<dyn Error>> {
    let read = |name: &str| {
        let path = dir.join(name);
        let text = fs::read_to_string(&path);
        text.map_err(|error| format!("cannot read {}: {error}", path.display()))
    };
    let own = read(own)?;
    Ok(Credentials::from_pem(&own, &own, read("ca.pem")?)?)
}
