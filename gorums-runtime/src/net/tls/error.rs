//! The error type for failed TLS connections.

use std::io;

use crate::util::{debug_is_text, escape};

/// A TLS failure while connecting to a node, including a plaintext connection to a node that
/// requires TLS.
///
/// Calls to the node fail with an `Unavailable` status that has this error as its message and
/// innermost source. Use [`NodeError::tls`](crate::errors::NodeError::tls) to get it.
///
/// ```no_run
/// # async fn example() {
/// use gorums_runtime::Manager;
/// use gorums_runtime::errors::{ManagerError, TlsError};
///
/// let connected = Manager::connect(["replica-1.example.com:4000"]).await;
/// if let Err(ManagerError::Connect { failed, .. }) = connected {
///     for error in failed.iter().filter(|error| error.tls() == Some(&TlsError::Required)) {
///         eprintln!("{} uses TLS", error.address());
///     }
/// }
/// # }
/// ```
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TlsError {
    /// The node requires TLS, but this process connected in plaintext.
    #[error(
        "TLS: the node requires TLS, but this process connects in plaintext; give it credentials"
    )]
    Required,
    /// This process uses TLS, but the node does not.
    #[error(
        "TLS: the node answers without TLS; give its server credentials, or connect without them"
    )]
    NotSpoken,
    /// The node requires a client certificate, but this process has none.
    #[error(
        "TLS: the node requires a client certificate, and this process has none; give its credentials a certificate signed by a CA that the node trusts"
    )]
    ClientCertificateRequired,
    /// The node does not accept the certificate of this process.
    #[error(
        "TLS: the node does not accept this process's certificate: {}; {}",
        escape(why),
        remedy(why)
    )]
    ClientCertificateRefused {
        /// The reason, from the node's TLS alert.
        why: String,
    },
    /// The node's certificate does not match the expected host name.
    #[error(
        "TLS: the node's certificate is not for {expected}, but for {}; connect by one of its names, give the credentials the server name, or give the node another certificate",
        listed(names)
    )]
    WrongName {
        /// The host in the node's address, or the credentials' server name.
        expected: String,
        /// The first eight names in the certificate.
        names: Vec<String>,
    },
    /// The node's certificate does not prove the expected member id.
    #[error(
        "TLS: another node answers: {}; give the node a certificate of its own",
        escape(why)
    )]
    WrongNode {
        /// The id and names in the certificate, as text.
        why: String,
    },
    /// The node's certificate is not signed by a trusted CA.
    #[error(
        "TLS: the node's certificate is not signed by a trusted CA; add the node's CA to the credentials"
    )]
    UnknownAuthority,
    /// The credentials do not list the node's public key for the id in its certificate.
    #[error(
        "TLS: the node's public key is not among the node keys of its id; check the node's address, its listed key, and the URI gorums://node/<id> in its certificate"
    )]
    UnknownKey,
    /// The node's certificate has expired, is not yet valid, or is otherwise invalid.
    #[error(
        "TLS: the node's certificate {}; give the node a valid one, and check both clocks",
        escape(why)
    )]
    InvalidCertificate {
        /// The problem, such as `expired at 2026-01-01T00:00:00Z`.
        why: String,
    },
    /// The handshake failed for another reason.
    #[error("{}", handshake_message(&escape(why)))]
    Handshake {
        /// The reason.
        why: String,
    },
}

debug_is_text!(TlsError);

impl TlsError {
    /// The start of the reason in [`TlsError::Handshake`] after a timeout.
    pub(crate) const NO_RESPONSE: &str = "the node did not respond within";

    /// Returns whether `error` wraps a `TlsError`.
    pub(crate) fn is_in(error: &io::Error) -> bool {
        let inner = error.get_ref();
        inner.is_some_and(|inner| inner.is::<Self>())
    }
}

/// The reason in [`TlsError::ClientCertificateRefused`] for the alert that a server with node keys
/// sends.
pub(super) const ACCESS_DENIED: &str = "access is denied";

fn remedy(why: &str) -> &'static str {
    match why {
        ACCESS_DENIED => {
            "if the node has node keys, add this process's public key to them, for the id in its certificate"
        }
        _ => "give this process a valid certificate from a CA that the node trusts",
    }
}

fn handshake_message(why: &str) -> String {
    if why.starts_with(TlsError::NO_RESPONSE) {
        return format!("{why}; check whether its process is suspended or overloaded");
    }
    format!(
        "TLS: the handshake failed: {why}; see the node's log, since it may be stopping, be at its max_connections, or lack TLS 1.2 and 1.3"
    )
}

fn listed(names: &[String]) -> String {
    match names {
        [] => "no name".to_owned(),
        names => escape(&names.join(", ")).into_owned(),
    }
}
