//! Member ids and addresses, and their text form.

use std::str::FromStr;

const EXAMPLE: &str = "1=127.0.0.1:4001,2=127.0.0.1:4002";

const BYTE_ORDER_MARK: char = '\u{feff}';

/// A member's id and address. Parses from text such as `1=127.0.0.1:4001`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The member's id, at least 1.
    pub id: u32,
    /// The member's address: `host:port` or `unix:PATH`.
    pub address: String,
}

impl FromStr for Peer {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = trim(text);
        let (id, address) = text.split_once('=').ok_or_else(|| malformed(text))?;

        let address = trim(address);
        if address.is_empty() {
            return Err(malformed(text));
        }
        if has_separator(address) {
            return Err(format!(
                "{text:?} is not a single peer; separate peers with commas, as in {EXAMPLE}"
            ));
        }

        let Ok(id @ 1..) = trim(id).parse() else {
            return Err(format!(
                "the id in {text:?} must be a number from 1 to {}",
                u32::MAX
            ));
        };

        Ok(Self {
            id,
            address: address.to_owned(),
        })
    }
}

/// A list of peers that parses from comma-separated text, such as a `--peers` argument.
///
/// Whitespace, byte-order marks and empty entries are ignored. The text must contain at least one
/// peer.
///
/// ```
/// use gorums_store::PeerList;
///
/// let PeerList(peers) = "1=a:4000, 2=b:4000,".parse().unwrap();
/// assert_eq!(peers[1].address, "b:4000");
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerList(pub Vec<Peer>);

impl FromStr for PeerList {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let entries = text.split(',').filter(|entry| !trim(entry).is_empty());
        let peers: Vec<Peer> = entries.map(str::parse).collect::<Result<_, _>>()?;
        if peers.is_empty() {
            return Err(format!("the list is empty; write peers as in {EXAMPLE}"));
        }
        Ok(Self(peers))
    }
}

impl IntoIterator for PeerList {
    type Item = Peer;
    type IntoIter = std::vec::IntoIter<Peer>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

fn malformed(text: &str) -> String {
    format!("{text:?} is not ID=HOST:PORT; write peers as in {EXAMPLE}")
}

fn trim(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || c == BYTE_ORDER_MARK)
}

/// Returns whether `address` runs on into another list entry.
fn has_separator(address: &str) -> bool {
    match address.strip_prefix("unix:") {
        // A path may contain any character.
        Some(path) => path.contains("=unix:"),
        None => address.contains(|c: char| c.is_whitespace() || "=;|".contains(c)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Vec<(u32, String)>, String> {
        let peers = text.parse::<PeerList>()?.into_iter();
        Ok(peers.map(|peer| (peer.id, peer.address)).collect())
    }

    #[test]
    fn padding_and_empty_entries_are_ignored() {
        let expected = vec![(1, "[::1]:1".into()), (2, "unix:/a b/id=2".into())];
        for text in [
            "1=[::1]:1,2=unix:/a b/id=2",
            "1=[::1]:1, 2=unix:/a b/id=2,",
            "\u{feff}1 = [::1]:1 ,,\r\n\t2=unix:/a b/id=2\r\n",
        ] {
            assert_eq!(parse(text).as_ref(), Ok(&expected), "{text:?}");
        }
    }

    #[test]
    fn errors_name_the_mistake() {
        for (text, hint) in [
            ("1=a:1;2=b:2", "with commas"),
            ("1=a:1 2=b:2", "with commas"),
            ("1=a:1\n2=b:2", "with commas"),
            ("1=a:1，2=b:2", "with commas"),
            ("1=a:1;", "with commas"),
            ("1=unix:a 2=unix:b", "with commas"),
            ("1=a:1,b:2", "\"b:2\" is not ID=HOST:PORT"),
            ("7", "is not ID=HOST:PORT"),
            ("7=", "is not ID=HOST:PORT"),
            ("=a:1", "number from 1"),
            ("0=a:1", "number from 1"),
            ("-1=a:1", "number from 1"),
            ("x=a:1", "number from 1"),
            ("", "empty"),
            (" , ", "empty"),
        ] {
            let error = parse(text).unwrap_err();
            assert!(error.contains(hint), "{text:?}: {error}");
        }
    }
}
