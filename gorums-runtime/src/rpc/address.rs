//! Node addresses.

use std::borrow::Cow;
use std::net::{Ipv6Addr, SocketAddr};
#[cfg(unix)]
use std::path::Path;
use std::sync::Arc;
use std::{fmt, io};

use super::id::NodeId;
use crate::util::truncate;

/// Room for the longest DNS name and a port.
const MAX_UNTRUSTED_BYTES: usize = 260;

/// A parsed node address.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Address {
    /// An IP address and a port.
    Socket(SocketAddr),
    /// A host name, which may resolve to different IP addresses over time.
    Name {
        /// `host:port` in lower case, except for an IPv6 zone.
        name: String,
        port: u16,
    },
    /// The path of a Unix socket.
    #[cfg(unix)]
    Unix(Arc<Path>),
    /// An address from an untrusted source that is never dialled, with the error of its calls.
    Unusable(Arc<str>),
}

#[cfg(unix)]
const UNIX_PREFIX: &str = "unix:";

impl Address {
    /// Parses `host:port` or `unix:PATH`.
    pub(crate) fn parse(text: &str) -> io::Result<Self> {
        let text = Self::trim(text);

        #[cfg(unix)]
        if let Some(path) = Self::unix_path(text)? {
            if path.starts_with("//") {
                return invalid("it has a scheme; write unix:PATH");
            }
            return Ok(Self::Unix(Path::new(path).into()));
        }

        let text = &*Self::without_needless_brackets(text);
        let (host, port) = Self::split(text)?;
        if port == 0 {
            return invalid("cannot connect to port 0");
        }
        if let Ok(socket) = text.parse() {
            return Ok(Self::Socket(socket));
        }

        if host.is_empty() {
            return invalid("it has no host");
        }
        if host.contains(':') && !host.starts_with('[') {
            return invalid(if is_ipv6(host) || is_ipv6(text) {
                "an IPv6 address needs brackets, as in [::1]:80"
            } else {
                "it has more than one colon"
            });
        }

        // A zone is an interface name, which is case-sensitive.
        let zone_start = text.find('%').unwrap_or(text.len());
        let name = text[..zone_start].to_ascii_lowercase() + &text[zone_start..];
        Ok(Self::Name { name, port })
    }

    /// Parses a `host:port` of bounded length.
    fn parse_untrusted(text: &str) -> io::Result<Self> {
        if text.len() > MAX_UNTRUSTED_BYTES {
            return invalid("it is too long");
        }

        let address = Self::parse(text)?;
        match address.port() {
            Some(_) => Ok(address),
            None => invalid("it is a Unix socket"),
        }
    }

    /// Removes surrounding whitespace and byte-order marks, which files and copied text often have.
    pub(crate) fn trim(text: &str) -> &str {
        text.trim_matches(|c: char| c.is_whitespace() || c == '\u{feff}')
    }

    /// Removes the brackets around a host that is not an IPv6 address. Go accepts them around any
    /// host.
    pub(crate) fn without_needless_brackets(text: &str) -> Cow<'_, str> {
        match text
            .strip_prefix('[')
            .and_then(|rest| rest.split_once("]:"))
        {
            Some((host, port)) if !host.contains(':') => format!("{host}:{port}").into(),
            _ => text.into(),
        }
    }

    /// Returns the path of `unix:PATH`, or `None` for another kind of address.
    #[cfg(unix)]
    pub(crate) fn unix_path(text: &str) -> io::Result<Option<&str>> {
        match text.strip_prefix(UNIX_PREFIX) {
            Some("") => invalid("it has no path"),
            path => Ok(path),
        }
    }

    /// Splits `host:port`, with the checks that apply to both listening and connecting.
    pub(crate) fn split(text: &str) -> io::Result<(&str, u16)> {
        let items = text.split(is_separator).filter(|item| item.contains(':'));
        if items.count() > 1 {
            return invalid("it is a list of addresses, which must be given one by one");
        }
        if let Some((id, _)) = text.split_once('=')
            && id.trim().parse::<u64>().is_ok()
        {
            return invalid("it starts with a node id and `=`, which are not part of an address");
        }
        if text.contains("://") {
            return invalid("it has a scheme; write host:port");
        }

        // In `[::1]`, the last colon is part of the host.
        let Some((host, port)) = text.rsplit_once(':').filter(|_| !text.ends_with(']')) else {
            return invalid("it has no port");
        };
        if port.contains(is_separator) || host.trim_matches(is_separator) != host {
            return invalid("it has a stray space or list separator");
        }

        match port.parse() {
            Ok(port) => Ok((host, port)),
            Err(_) => invalid("its port is not a number from 1 to 65535"),
        }
    }

    /// Returns the port, or `None` for a Unix socket.
    pub(crate) fn port(&self) -> Option<u16> {
        match self {
            Self::Socket(socket) => Some(socket.port()),
            Self::Name { port, .. } => Some(*port),
            #[cfg(unix)]
            Self::Unix(_) => None,
            Self::Unusable(_) => None,
        }
    }
}

/// Returns whether `character` may separate the items of a list.
fn is_separator(character: char) -> bool {
    character.is_whitespace() || ",;|".contains(character)
}

fn is_ipv6(host: &str) -> bool {
    without_zone(host).parse::<Ipv6Addr>().is_ok()
}

fn without_zone(host: &str) -> &str {
    host.split_once('%').map_or(host, |(ip, _zone)| ip)
}

fn invalid<T>(reason: &str) -> io::Result<T> {
    Err(io::Error::new(io::ErrorKind::InvalidInput, reason))
}

/// A node's id and address.
#[derive(Clone, Debug)]
pub(crate) struct NodeAddress {
    pub(crate) id: NodeId,
    /// Whether the user gave the id, so that the server must not announce another. No server knows
    /// an id that the runtime has derived.
    pub(crate) is_id_given: bool,
    /// The address as it was given to the manager, such as `localhost:8080`.
    pub(crate) name: Arc<str>,
    /// The parsed form of `name`.
    pub(crate) address: Address,
}

impl NodeAddress {
    /// Parses an address that a faulty node may have chosen. One that is not a valid `host:port` is
    /// unusable.
    pub(crate) fn untrusted(id: NodeId, text: &str) -> Self {
        let text = Address::trim(text);
        let name = truncate(text.to_owned(), MAX_UNTRUSTED_BYTES);
        let address = Address::parse_untrusted(text).unwrap_or_else(|why| {
            let error = format!("the node's address {name:?} is not usable: {why}");
            Address::Unusable(error.into())
        });

        Self {
            id,
            is_id_given: true,
            address,
            name: name.into(),
        }
    }

    /// Returns the host without port and IPv6 zone, or the path of a Unix socket.
    pub(crate) fn host(&self) -> &str {
        #[cfg(unix)]
        if let Address::Unix(path) = &self.address {
            return path.to_str().unwrap_or_default();
        }

        let host = match self.name.rsplit_once(':') {
            Some((host, _port)) => host,
            None => &self.name,
        };
        without_zone(host.trim_start_matches('[').trim_end_matches(']'))
    }

    pub(crate) fn spec(&self) -> NodeSpec {
        NodeSpec {
            id: self.id,
            address: self.name.to_string(),
        }
    }
}

/// Formats as `node 3670673580 (127.0.0.1:8080)`.
impl fmt::Display for NodeAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node {} ({})", self.id, self.name)
    }
}

/// A node's id and address, as given to a manager.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeSpec {
    /// The node's id.
    pub id: NodeId,
    /// The node's address.
    pub address: String,
}

impl fmt::Display for NodeSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node {} ({})", self.id, self.address)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brackets_are_accepted_around_any_host() {
        for host in ["127.0.0.1", "localhost"] {
            let parse = |text: String| Address::parse(&text).expect("it is valid");
            assert_eq!(parse(format!("[{host}]:80")), parse(format!("{host}:80")));
        }
    }

    #[test]
    fn parses_host_and_port() {
        for socket in ["127.0.0.1:80", "[::1]:80"] {
            let parsed = socket.parse().expect("an address");
            let address = Address::parse(socket).expect("an address");
            assert_eq!(address, Address::Socket(parsed));
        }

        for name in ["localhost:80", "Replica-1.example.com:80", "my_host:80"] {
            let address = Address::parse(name).expect("an address");
            assert_eq!(address.port(), Some(80));
            let upper = name.to_ascii_uppercase();
            assert_eq!(Address::parse(&upper).expect("an address"), address);
        }
    }

    #[test]
    fn ipv6_zone_is_case_sensitive() {
        let parse = |text| Address::parse(text).expect("an address");
        assert_eq!(parse("[FE80::1%eth0]:80"), parse("[fe80::1%eth0]:80"));
        assert_ne!(parse("[fe80::1%ETH0]:80"), parse("[fe80::1%eth0]:80"));
    }

    #[cfg(unix)]
    #[test]
    fn parses_unix_socket_path() {
        for path in ["/run/replica.sock", "replica.sock", "./with:colon"] {
            let address = Address::parse(&format!("unix:{path}")).expect("an address");
            assert_eq!(address, Address::Unix(Path::new(path).into()));
            assert_eq!(address.port(), None);
        }

        for (text, reason) in [
            ("unix:", "no path"),
            ("unix:///run/replica.sock", "unix:PATH"),
        ] {
            let error = Address::parse(text).expect_err(text);
            assert!(error.to_string().contains(reason), "{text}: {error}");
        }
    }

    #[test]
    fn invalid_address_is_rejected_with_reason() {
        for (text, reason) in [
            ("", "no port"),
            ("localhost", "no port"),
            (":80", "no host"),
            ("localhost:", "not a number"),
            ("localhost:http", "not a number"),
            ("localhost:65536", "not a number"),
            ("localhost:0", "port 0"),
            ("[::1]:0", "port 0"),
            ("::1:80", "needs brackets, as in [::1]:80"),
            ("1:localhost:80", "more than one colon"),
            ("http://localhost:80", "scheme"),
            ("dns:///localhost:80", "scheme"),
        ] {
            let error = Address::parse(text).expect_err(text);
            assert!(error.to_string().contains(reason), "{text}: {error}");
        }
    }
}
