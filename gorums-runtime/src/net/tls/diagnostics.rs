//! Translates rustls errors into messages that an operator can act on.

use std::io;

use rustls::{AlertDescription, CertificateError, Error, InvalidMessage};

use super::date;
use super::error::{ACCESS_DENIED, TlsError};
use super::key_identity::UNLISTED;
use crate::util::truncate;

/// The length to which peer-controlled text is truncated.
const MAX_TEXT_BYTES: usize = 256;

const MAX_REPORTED_NAMES: usize = 8;

/// Returns the rustls error inside `error`, or `None` for a plain I/O error.
fn rustls_error(error: &io::Error) -> Option<&Error> {
    error.get_ref()?.downcast_ref()
}

/// Diagnoses a client-side error. Returns `None` for a plain I/O error.
pub(super) fn client_error(error: &io::Error, has_certificate: bool) -> Option<TlsError> {
    Some(match rustls_error(error)? {
        Error::InvalidMessage(InvalidMessage::InvalidContentType) => TlsError::NotSpoken,
        Error::InvalidCertificate(problem) => certificate_error(problem),
        Error::AlertReceived(alert) => alert_error(*alert, has_certificate),
        other => TlsError::Handshake {
            why: truncate(other.to_string(), MAX_TEXT_BYTES),
        },
    })
}

/// Describes a server-side handshake error.
pub(super) fn server_error(error: &io::Error) -> String {
    match rustls_error(error) {
        Some(Error::InvalidMessage(InvalidMessage::InvalidContentType)) => {
            "the client connects without TLS; give it credentials".to_owned()
        }
        Some(Error::NoCertificatesPresented) => {
            "the client has no certificate; give it one signed by a trusted CA".into()
        }
        Some(Error::InvalidCertificate(problem)) => {
            format!("the client's certificate {}", describe_problem(problem))
        }
        Some(Error::AlertReceived(alert)) if is_about_certificate(*alert) => {
            format!(
                "the client does not accept this server's certificate: {}",
                describe_alert(*alert)
            )
        }
        Some(Error::AlertReceived(alert)) => format!("the client says: {}", describe_alert(*alert)),
        _ => truncate(error.to_string(), MAX_TEXT_BYTES),
    }
}

/// Diagnoses an alert from the server. Some servers report a missing client certificate as a bad
/// one.
fn alert_error(alert: AlertDescription, has_certificate: bool) -> TlsError {
    match alert {
        AlertDescription::CertificateRequired | AlertDescription::NoCertificate => {
            TlsError::ClientCertificateRequired
        }
        AlertDescription::HandshakeFailure if !has_certificate => TlsError::Handshake {
            why: "the node says: alert HandshakeFailure; it may require a client certificate"
                .into(),
        },
        AlertDescription::DecryptError if has_certificate => TlsError::ClientCertificateRefused {
            why: "it is not signed by a trusted CA".to_owned(),
        },
        alert if !is_about_certificate(alert) => TlsError::Handshake {
            why: format!("the node says: {}", describe_alert(alert)),
        },
        alert if has_certificate => TlsError::ClientCertificateRefused {
            why: describe_alert(alert),
        },
        _ => TlsError::ClientCertificateRequired,
    }
}

fn certificate_error(problem: &CertificateError) -> TlsError {
    match problem {
        // `BadSignature` means that a trusted CA has the issuer's name but a different key.
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            TlsError::UnknownAuthority
        }
        problem if *problem == UNLISTED => TlsError::UnknownKey,
        CertificateError::NotValidForNameContext {
            expected,
            presented,
        } => {
            let names = presented.iter().take(MAX_REPORTED_NAMES);
            TlsError::WrongName {
                expected: expected.to_str().into_owned(),
                names: names
                    .map(|name| truncate(bare_name(name), MAX_TEXT_BYTES))
                    .collect(),
            }
        }
        other => TlsError::InvalidCertificate {
            why: describe_problem(other),
        },
    }
}

/// Extracts the name from rustls's `DnsName("host")` or `IpAddress(127.0.0.1)`.
fn bare_name(shown: &str) -> String {
    let inner = shown
        .split_once('(')
        .and_then(|(_, rest)| rest.strip_suffix(')'));
    inner.unwrap_or(shown).trim_matches('"').to_owned()
}

/// Describes a problem as a phrase that follows "the certificate".
pub(super) fn describe_problem(problem: &CertificateError) -> String {
    match problem {
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            "is not signed by a trusted CA".to_owned()
        }
        CertificateError::Expired => "has expired".to_owned(),
        CertificateError::ExpiredContext { not_after, .. } => {
            format!("expired at {}", date::rfc3339(*not_after))
        }
        CertificateError::NotValidYet => "is not valid yet".to_owned(),
        CertificateError::NotValidYetContext { not_before, .. } => {
            format!("is not valid before {}", date::rfc3339(*not_before))
        }
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            "is not valid for this purpose (extended key usage)".to_owned()
        }
        problem if *problem == UNLISTED => "has a public key that is not listed for the id in its URI gorums://node/<id>".to_owned(),
        CertificateError::Revoked => "has been revoked".to_owned(),
        // rustls 0.23 has no variant for this webpki error.
        CertificateError::Other(other) if format!("{other:?}").contains("CaUsedAsEndEntity") => {
            "is a CA certificate (CA:TRUE), which can only sign other certificates: issue one with CA:FALSE".to_owned()
        }
        other => format!("is not valid: {}", truncate(other.to_string(), MAX_TEXT_BYTES)),
    }
}

/// Returns whether an alert rejects our certificate.
fn is_about_certificate(alert: AlertDescription) -> bool {
    matches!(
        alert,
        AlertDescription::BadCertificate
            | AlertDescription::UnsupportedCertificate
            | AlertDescription::CertificateRevoked
            | AlertDescription::CertificateExpired
            | AlertDescription::CertificateUnknown
            | AlertDescription::UnknownCA
            | AlertDescription::AccessDenied
    )
}

fn describe_alert(alert: AlertDescription) -> String {
    match alert {
        AlertDescription::CertificateExpired => "it has expired, or is not valid yet".to_owned(),
        AlertDescription::CertificateRevoked => "it has been revoked".to_owned(),
        AlertDescription::UnknownCA => "its CA is unknown".to_owned(),
        AlertDescription::BadCertificate => "it is malformed, or for another name".to_owned(),
        AlertDescription::CertificateUnknown => "it is not acceptable".to_owned(),
        AlertDescription::AccessDenied => ACCESS_DENIED.to_owned(),
        AlertDescription::UnsupportedCertificate => {
            "its type or key usage is not supported".to_owned()
        }
        other => format!("alert {other:?}"),
    }
}
