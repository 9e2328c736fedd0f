//! The metadata with which a call names its view: `EPOCH/NUMBER/ID:DISK,ID:DISK`, and then `/copy`
//! for the calls of a copy. The epoch and the disk ids are hexadecimal.

use gorums_runtime::tonic::metadata::MetadataMap;
use gorums_runtime::{CallOptions, members};

use crate::View;

const COPY_SUFFIX: &str = "/copy";

/// The sender of a guarded call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    Client,
    Copy,
}

/// A parsed ticket.
#[derive(Debug)]
pub(crate) struct Ticket<'a> {
    pub(crate) epoch: u64,
    pub(crate) number: u64,
    pub(crate) purpose: Purpose,
    entries: &'a str,
}

impl<'a> Ticket<'a> {
    pub(crate) fn format(view: &View, purpose: Purpose) -> String {
        let entries: Vec<String> = view
            .entries()
            .iter()
            .map(|entry| format_entry(entry.id, entry.disk_id))
            .collect();
        let suffix = match purpose {
            Purpose::Client => "",
            Purpose::Copy => COPY_SUFFIX,
        };

        let epoch = view.epoch();
        let number = view.number();
        format!("{epoch:016x}/{number}/{}{suffix}", entries.join(","))
    }

    /// Returns the options with which a call names `view`.
    pub(crate) fn options(view: &View, purpose: Purpose) -> CallOptions {
        let ticket = Self::format(view, purpose).parse();
        let mut metadata = MetadataMap::new();
        metadata.insert(members::TICKET, ticket.expect("a ticket is ASCII"));
        CallOptions::inherit().with_metadata(metadata)
    }

    pub(crate) fn parse(text: &'a str) -> Option<Self> {
        let (text, purpose) = match text.strip_suffix(COPY_SUFFIX) {
            Some(text) => (text, Purpose::Copy),
            None => (text, Purpose::Client),
        };
        let (epoch, rest) = text.split_once('/')?;
        let (number, entries) = rest.split_once('/')?;

        Some(Self {
            epoch: u64::from_str_radix(epoch, 16).ok()?,
            number: number.parse().ok().filter(|number| *number > 0)?,
            purpose,
            entries,
        })
    }

    pub(crate) fn lists(&self, id: u32, disk_id: u64) -> bool {
        let wanted = format_entry(id, disk_id);
        self.entries.split(',').any(|entry| entry == wanted)
    }
}

fn format_entry(id: u32, disk_id: u64) -> String {
    format!("{id}:{disk_id:016x}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::Entry;

    fn view() -> View {
        let entry = |id, disk_id| Entry {
            id,
            disk_id,
            address: format!("host-{id}:1"),
        };
        View::new(0xe, 7, vec![entry(1, 0xab), entry(21, 0)]).unwrap()
    }

    #[test]
    fn ticket_lists_a_disk_only_under_its_node_id() {
        let text = Ticket::format(&view(), Purpose::Copy);
        let ticket = Ticket::parse(&text).unwrap();

        assert_eq!((ticket.epoch, ticket.number), (0xe, 7));
        assert_eq!(ticket.purpose, Purpose::Copy);
        assert!(ticket.lists(1, 0xab) && ticket.lists(21, 0));
        assert!(!ticket.lists(1, 0) && !ticket.lists(21, 0xab));
    }

    #[test]
    fn damaged_ticket_never_lists_another_disk() {
        let intact = Ticket::format(&view(), Purpose::Client);
        for seed in 0..2000 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let mut text = intact.clone();
            let start = rng.usize(..text.len());
            let end = rng.usize(start..=text.len());
            text.replace_range(start..end, ["", "/", ",", "é", "-1"][rng.usize(..5)]);

            let is_listed = Ticket::parse(&text).is_some_and(|ticket| ticket.lists(1, 0xa));
            assert!(!is_listed, "SEED={seed}: {text}");
        }
    }
}
