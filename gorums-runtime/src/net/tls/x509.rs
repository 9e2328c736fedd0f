//! A parser for the X.509 fields (RFC 5280) that this crate needs.
#![allow(
    clippy::result_large_err,
    reason = "the derive macro chooses the error type"
)]

use asn1::{
    Asn1Read, BitString, DateTime, ObjectIdentifier, SequenceOf, SetOf, Tlv, UtcTime,
    X509GeneralizedTime,
};

const COMMON_NAME: ObjectIdentifier = asn1::oid!(2, 5, 4, 3);
const ALTERNATIVE_NAMES: ObjectIdentifier = asn1::oid!(2, 5, 29, 17);

// The ASN.1 tags of the string types that are valid UTF-8.
const UTF8_STRING: u8 = 12;
const NUMERIC_STRING: u8 = 18;
const PRINTABLE_STRING: u8 = 19;
const IA5_STRING: u8 = 22;

// The tags of subject alternative names.
const DNS_NAME: u8 = 0x82;
const URI: u8 = 0x86;
const IP_ADDRESS: u8 = 0x87;

/// An X.509 certificate. Fields with a leading underscore are skipped.
#[derive(Asn1Read)]
pub(super) struct Certificate<'a> {
    content: Content<'a>,
    _algorithm: Tlv<'a>,
    _signature: BitString<'a>,
}

#[derive(Asn1Read)]
struct Content<'a> {
    #[explicit(0)]
    _version: Option<u8>,
    _serial_number: Tlv<'a>,
    _algorithm: Tlv<'a>,
    _issuer: Tlv<'a>,
    validity: Validity,
    subject: SequenceOf<'a, SetOf<'a, Attribute<'a>>>,
    public_key: Tlv<'a>,
    #[implicit(1)]
    _issuer_id: Option<BitString<'a>>,
    #[implicit(2)]
    _subject_id: Option<BitString<'a>>,
    #[explicit(3)]
    extensions: Option<SequenceOf<'a, Extension<'a>>>,
}

#[derive(Asn1Read)]
struct Validity {
    not_before: Time,
    not_after: Time,
}

#[derive(Asn1Read)]
enum Time {
    Utc(UtcTime),
    Generalized(X509GeneralizedTime),
}

impl Time {
    fn date(&self) -> &DateTime {
        match self {
            Self::Utc(time) => time.as_datetime(),
            Self::Generalized(time) => time.as_datetime(),
        }
    }
}

#[derive(Asn1Read)]
struct Attribute<'a> {
    kind: ObjectIdentifier,
    value: Tlv<'a>,
}

#[derive(Asn1Read)]
struct Extension<'a> {
    kind: ObjectIdentifier,
    _is_critical: Option<bool>,
    value: &'a [u8],
}

/// A subject alternative name.
pub(super) enum Name<'a> {
    Dns(&'a str),
    Uri(&'a str),
    /// The octets of an address.
    Ip(&'a [u8]),
    Other,
}

impl<'a> Certificate<'a> {
    /// Returns the start and end of the validity period.
    pub(super) fn validity(&self) -> [&DateTime; 2] {
        let Validity {
            not_before,
            not_after,
        } = &self.content.validity;
        [not_before.date(), not_after.date()]
    }

    /// Returns the SubjectPublicKeyInfo in DER.
    pub(super) fn public_key(&self) -> &'a [u8] {
        self.content.public_key.full_data()
    }

    /// Returns the first common name, if it is UTF-8 text.
    pub(super) fn common_name(&self) -> Option<&'a str> {
        let mut attributes = self.content.subject.clone().flatten();
        let name = attributes.find(|attribute| attribute.kind == COMMON_NAME)?;

        match name.value.tag().as_u8()? {
            UTF8_STRING | NUMERIC_STRING | PRINTABLE_STRING | IA5_STRING => {
                str::from_utf8(name.value.data()).ok()
            }
            _ => None,
        }
    }

    /// Parses the subject alternative names.
    pub(super) fn alternative_names(&self) -> Result<Vec<Name<'a>>, String> {
        let extensions = self.content.extensions.clone().into_iter().flatten();
        let mut names = Vec::new();
        for extension in extensions.filter(|extension| extension.kind == ALTERNATIVE_NAMES) {
            let listed = asn1::parse_single::<SequenceOf<'a, Tlv<'a>>>(extension.value);
            for name in listed.map_err(|error| error.to_string())? {
                names.push(Name::read(&name)?);
            }
        }
        Ok(names)
    }
}

impl<'a> Name<'a> {
    fn read(name: &Tlv<'a>) -> Result<Self, String> {
        Ok(match name.tag().as_u8() {
            Some(DNS_NAME) => Self::Dns(Self::text(name)?),
            Some(URI) => Self::Uri(Self::text(name)?),
            Some(IP_ADDRESS) => Self::Ip(name.data()),
            _ => Self::Other,
        })
    }

    fn text(name: &Tlv<'a>) -> Result<&'a str, String> {
        // RFC 5280 allows only ASCII, but some CAs use UTF-8.
        str::from_utf8(name.data()).map_err(|error| format!("a name: {error}"))
    }
}
