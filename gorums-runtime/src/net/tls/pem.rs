//! A PEM parser that tolerates the damage done by editors, shells and environment variables.
//!
//! Any input may contain a private key, so errors quote nothing but a section's label. The errors
//! of rustls quote whole lines and are never passed on.

use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, SubjectPublicKeyInfoDer};

use super::credentials_error::BoxError;

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";

/// The byte-order marks of UTF-16.
const UTF_16_LE_MARK: &[u8] = &[0xff, 0xfe];
const UTF_16_BE_MARK: &[u8] = &[0xfe, 0xff];

/// The signs that start a comment in the files from which users copy sections.
const COMMENT_SIGNS: [&str; 5] = ["#", ";", "//", "/*", "<!--"];

/// Longer than any standard label, and shorter than any encoded key.
const MAX_LABEL_BYTES: usize = 40;

/// Parses the certificates in `pem`. Fails if there are none.
pub(super) fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, BoxError> {
    let mut certificates = Vec::new();
    for section in sections(&normalize(pem)?) {
        let section = section?;
        let label = section.label;
        if label == "CERTIFICATE" {
            certificates.push(section.decode()?);
        } else if label.ends_with(" CERTIFICATE") {
            let why = format!("it has a section {label}; convert it by `openssl x509 -in FILE`");
            return Err(why.into());
        }
    }

    if certificates.is_empty() {
        return Err("it has no section CERTIFICATE".into());
    }
    Ok(certificates)
}

/// Reads the first private key in `pem`.
pub(super) fn private_key(pem: &[u8]) -> Result<PrivateKeyDer<'static>, BoxError> {
    let text = normalize(pem)?;
    for section in sections(&text) {
        let section = section?;
        if section.is_encrypted() {
            return Err("it is encrypted; decrypt it by `openssl pkey -in FILE`".into());
        }
        if section.label.ends_with("PRIVATE KEY") {
            return section.decode();
        }
    }
    Err("it has no section PRIVATE KEY".into())
}

/// Reads the first public key in `pem`.
pub(super) fn public_key(pem: &[u8]) -> Option<SubjectPublicKeyInfoDer<'static>> {
    // A well-formed section takes precedence over a retired key in a comment.
    if let Ok(key) = SubjectPublicKeyInfoDer::from_pem_slice(pem) {
        return Some(key);
    }

    let text = normalize(pem).ok()?;
    sections(&text)
        .flatten()
        .find_map(|section| section.decode().ok())
}

/// Removes byte-order marks, comments, and line breaks that are escaped as in JSON.
fn normalize(pem: &[u8]) -> Result<String, BoxError> {
    if pem.starts_with(UTF_16_LE_MARK) || pem.starts_with(UTF_16_BE_MARK) {
        return Err("it is in UTF-16; save it as UTF-8".into());
    }

    let text = String::from_utf8_lossy(pem).replace('\u{feff}', "");
    let had_sections = text.contains(BEGIN);

    // A comment ends at a real line break, even if it quotes a whole section with its escapes.
    let text = without_comments(&text);
    let text = text.replace(r"\r", "\r").replace(r"\n", "\n");
    let text = without_comments(&text);

    if had_sections && !text.contains(BEGIN) {
        return Err(
            "each BEGIN is on a line that starts with `#`; remove the comment, or end it with a real line break"
                .into(),
        );
    }
    if has_commented_section(&text) {
        return Err(
            "a BEGIN line seems to be commented out; start the line with `#`, or remove the section"
                .into(),
        );
    }
    Ok(text)
}

/// Removes the lines that start with `#`.
fn without_comments(text: &str) -> String {
    text.split_inclusive(['\r', '\n'])
        .filter(|line| !line.trim_start().starts_with('#'))
        .collect()
}

/// Returns whether a BEGIN marker follows a comment sign on the same line. The user may have retired
/// that section, so it must not be trusted.
fn has_commented_section(text: &str) -> bool {
    // Split at END too, because Base64 can contain `//`.
    text.split(['\r', '\n'])
        .flat_map(|line| line.split(END))
        .filter_map(|part| part.split_once(BEGIN))
        .any(|(before, _)| COMMENT_SIGNS.iter().any(|sign| before.contains(sign)))
}

/// Finds sections by their markers alone. rustls silently skips a section that does not start a
/// line.
fn sections(text: &str) -> impl Iterator<Item = Result<Section<'_>, BoxError>> {
    text.split(BEGIN)
        .skip(1)
        .map(|section| match section.split_once(DASHES) {
            Some((label, rest)) if label.len() <= MAX_LABEL_BYTES => Ok(Section { label, rest }),
            _ => Err("a BEGIN line does not end with five dashes".into()),
        })
}

struct Section<'a> {
    label: &'a str,
    /// The text between this section's BEGIN marker and the next one.
    rest: &'a str,
}

impl Section<'_> {
    /// Returns whether the section has the label of PKCS #8, or OpenSSL's older header, for an
    /// encrypted key.
    fn is_encrypted(&self) -> bool {
        self.label.contains("ENCRYPTED") || self.rest.trim_start().starts_with("Proc-Type:")
    }

    fn decode<T: PemObject>(&self) -> Result<T, BoxError> {
        let Self { label, rest } = self;
        let end = format!("{END}{label}{DASHES}");
        let Some((body, _)) = rest.split_once(&end) else {
            return Err("a section has no matching END line".into());
        };

        let base64: String = body.split_whitespace().collect();
        let canonical = format!("{BEGIN}{label}{DASHES}\n{base64}\n{end}\n");
        T::from_pem_slice(canonical.as_bytes()).map_err(|error| match error {
            pem::Error::NoItemsFound => format!("the format {label} is not supported").into(),
            _ => format!("the section {label} is not valid Base64").into(),
        })
    }
}
