//! Messages that wait to be sent.

use std::collections::{HashSet, VecDeque};

use bytes::{Bytes, BytesMut};

use super::buffer::{Frame, PREFIX};
use super::ids::{CallNumber, HashCallNumber};
use crate::rpc::Receipt;

/// The most bytes that HTTP/2 gets at once, unless one message has more. With a frame for each message, each would be
/// flushed on its own.
const BURST: usize = 64 * 1024;

/// The initial capacity for small messages, in bytes.
const PLACE: usize = 2 * Frame::SMALL;

/// The tag of the field for padding.
const PADDING: u32 = 15;

/// The most numbers, and receipts, for which memory is kept between bursts.
const KEPT: usize = 1024;

/// The outgoing messages of one peer, in send order.
///
/// Small messages that follow each other share a piece of memory, which is sent as it is. Callers and the stream's task take
/// turns with all this, and the fewer cache lines it has, the faster they are.
#[derive(Debug)]
pub(super) struct Pending {
    /// The pieces before the last one, of up to `BURST` bytes, or with one large message.
    pieces: VecDeque<Bytes>,
    /// The piece that takes the next small message.
    last: BytesMut,
    /// The length of all pieces.
    bytes: usize,
    /// For each message, the number by which it can be withdrawn, if it can.
    numbers: VecDeque<Option<CallNumber>>,
    /// The receipts of those that have one, each with how many messages were pushed before that one.
    receipts: VecDeque<(u64, Receipt)>,
    /// How many messages have left. With those that are here, it tells how many were pushed.
    left: u64,
    /// The numbers of withdrawn messages that may be among them.
    withdrawn: HashSet<CallNumber, HashCallNumber>,
}

/// Messages that are sent together.
#[derive(Debug, Default)]
pub(crate) struct Burst {
    pieces: Vec<Bytes>,
    receipts: Vec<Receipt>,
    /// How many bytes to send at least.
    least: usize,
}

impl Pending {
    pub(super) fn new() -> Self {
        Self {
            pieces: VecDeque::new(),
            last: BytesMut::with_capacity(PLACE),
            bytes: 0,
            numbers: VecDeque::new(),
            receipts: VecDeque::new(),
            left: 0,
            withdrawn: HashSet::default(),
        }
    }

    /// The number of messages.
    pub(super) fn len(&self) -> usize {
        self.numbers.len()
    }

    /// The total size of the messages in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    #[inline]
    pub(super) fn push(
        &mut self,
        frame: &Frame,
        number: Option<CallNumber>,
        receipt: Option<Receipt>,
    ) {
        self.add(frame.as_slice(), || frame.share(), number, receipt);
    }

    /// Adds the message `bytes`, which `share` gives as a handle to its memory.
    #[inline]
    fn add(
        &mut self,
        bytes: &[u8],
        share: impl FnOnce() -> Bytes,
        number: Option<CallNumber>,
        receipt: Option<Receipt>,
    ) {
        if let Some(receipt) = receipt {
            let before = self.left + self.numbers.len() as u64;
            self.receipts.push_back((before, receipt));
        }
        self.numbers.push_back(number);
        self.bytes += bytes.len();
        let is_small = bytes.len() <= Frame::SMALL;
        if !is_small || self.last.len() + bytes.len() > BURST {
            self.end_piece();
        }
        match is_small {
            true => self.last.extend_from_slice(bytes),
            false => self.pieces.push_back(share()),
        }
    }

    /// Lets the next small message begin another piece.
    fn end_piece(&mut self) {
        if !self.last.is_empty() {
            self.pieces.push_back(self.last.split().freeze());
        }
    }

    /// Takes the messages of the next burst, without those that were withdrawn or are late.
    #[inline]
    pub(super) fn take(&mut self, burst: &mut Burst) {
        if self.bytes <= BURST && self.withdrawn.is_empty() && self.receipts.is_empty() {
            self.end_piece();
            burst.pieces.extend(self.pieces.drain(..));
            self.left += self.numbers.len() as u64;
            self.numbers.clear();
            self.bytes = 0;
        } else {
            self.take_one_by_one(burst);
        }
        if self.numbers.is_empty() {
            self.withdrawn.clear();
            self.numbers.shrink_to(KEPT);
            self.receipts.shrink_to(KEPT);
        }
    }

    /// The same, where only some messages are taken.
    fn take_one_by_one(&mut self, burst: &mut Burst) {
        let mut bytes = 0;
        while let Some(len) = self.next_len()
            && (bytes == 0 || bytes + len <= BURST)
            && let Some((message, number, receipt)) = self.pop()
        {
            bytes += len;
            let is_late = receipt.as_ref().is_some_and(Receipt::is_late);
            if !is_late && !self.is_withdrawn(number) {
                burst.pieces.push(message);
                burst.receipts.extend(receipt);
            }
        }
    }

    /// The length of the first message.
    fn next_len(&mut self) -> Option<usize> {
        if self.pieces.is_empty() {
            self.end_piece();
        }
        let piece = self.pieces.front()?;
        let len = piece.get(1..PREFIX)?.try_into().map(u32::from_be_bytes);
        Some(piece.len().min(PREFIX + len.ok()? as usize))
    }

    /// Removes the first message.
    fn pop(&mut self) -> Option<(Bytes, Option<CallNumber>, Option<Receipt>)> {
        let len = self.next_len()?;
        let piece = self.pieces.front_mut()?;
        let message = piece.split_to(len);
        if piece.is_empty() {
            self.pieces.pop_front();
        }
        self.bytes -= len;
        let left = self.left;
        self.left += 1;
        let has_receipt = self
            .receipts
            .front()
            .is_some_and(|(before, _)| *before == left);
        let receipt = has_receipt.then(|| self.receipts.pop_front()).flatten();
        let number = self.numbers.pop_front().flatten();
        Some((message, number, receipt.map(|(_, receipt)| receipt)))
    }

    fn is_withdrawn(&self, number: Option<CallNumber>) -> bool {
        number.is_some_and(|number| self.withdrawn.contains(&number))
    }

    /// Withdraws the message with this number, if it is here.
    pub(super) fn withdraw(&mut self, number: CallNumber) {
        if !self.numbers.is_empty() {
            self.withdrawn.insert(number);
            // Bounds the set: most of these numbers may belong to messages that have been sent.
            if self.withdrawn.len() > self.numbers.len() {
                self.purge();
            }
        }
    }

    /// Removes the messages that were withdrawn, if these may be at least half of all. Thus not every message that
    /// finds no room causes a search of the full queue.
    pub(super) fn make_room(&mut self) {
        if !self.withdrawn.is_empty() && 2 * self.withdrawn.len() >= self.numbers.len() {
            self.purge();
        }
    }

    fn purge(&mut self) {
        let mut before = std::mem::replace(self, Self::new());
        while let Some((message, number, receipt)) = before.pop() {
            if !before.is_withdrawn(number) {
                self.add(&message, || message.clone(), number, receipt);
            }
        }
    }

    /// Removes and returns the control messages, which are those without a number.
    pub(super) fn split_off_control(&mut self) -> Self {
        let (mut before, mut control) = (std::mem::replace(self, Self::new()), Self::new());
        while let Some((message, number, receipt)) = before.pop() {
            let target = if number.is_some() {
                &mut *self
            } else {
                &mut control
            };
            target.add(&message, || message.clone(), number, receipt);
        }
        self.withdrawn = before.withdrawn;
        control
    }

    /// The numbers of the messages that can be withdrawn.
    pub(super) fn numbers(&self) -> impl Iterator<Item = CallNumber> {
        self.numbers.iter().copied().flatten()
    }

    /// Removes all messages. Returns their receipts.
    pub(super) fn clear(&mut self) -> Vec<Receipt> {
        let all = std::mem::replace(self, Self::new());
        all.receipts.into_iter().map(|(_, it)| it).collect()
    }
}

impl Burst {
    /// Makes the burst at least `least` bytes long, with padding in its last message.
    pub(crate) fn pad(&mut self, least: usize) {
        self.least = least;
    }

    /// Signs the receipts and empties the burst. Returns its bytes.
    pub(crate) fn send(&mut self) -> Bytes {
        for receipt in self.receipts.drain(..) {
            receipt.sign(Ok(()));
        }
        self.receipts.shrink_to(KEPT);
        let bytes = match &self.pieces[..] {
            [_] => self.pieces.pop().unwrap_or_default(),
            pieces => pieces.concat().into(),
        };
        self.pieces.clear();
        match std::mem::take(&mut self.least) {
            least if bytes.len() < least && !bytes.is_empty() => padded(&bytes, least),
            _ => bytes,
        }
    }
}

/// The messages in `bytes`, the last with a further field that makes them at least `least` bytes long. Receivers skip
/// fields that they do not know.
#[cold]
fn padded(bytes: &[u8], least: usize) -> Bytes {
    let mut last = 0;
    let len = loop {
        let [_, a, b, c, d, ..] = bytes[last..] else {
            return Bytes::copy_from_slice(bytes);
        };
        let len = u32::from_be_bytes([a, b, c, d]);
        let next = last + PREFIX + len as usize;
        if next >= bytes.len() {
            break len;
        }
        last = next;
    };
    let padding = vec![0; least - bytes.len()];
    let mut field = Vec::with_capacity(padding.len() + PREFIX);
    prost::encoding::bytes::encode(PADDING, &padding, &mut field);
    let mut padded = [bytes, &field].concat();
    let len = len + field.len() as u32;
    padded[last + 1..last + PREFIX].copy_from_slice(&len.to_be_bytes());
    padded.into()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::rpc::Deadline;

    const LARGE: usize = 2 * Frame::SMALL;

    fn frame(text: &str) -> Frame {
        Frame::received(text.as_bytes())
    }

    fn push(pending: &mut Pending, text: &str) {
        pending.push(&frame(text), None, None);
    }

    fn id(number: u64) -> CallNumber {
        CallNumber::received(number).expect("it is not 0")
    }

    /// The texts of the next burst.
    fn sent(pending: &mut Pending) -> Vec<String> {
        let mut burst = Burst::default();
        pending.take(&mut burst);
        let (bytes, mut texts) = (burst.send(), Vec::new());
        let mut rest = &bytes[..];
        while let [0, a, b, c, d, after @ ..] = rest {
            let (text, next) = after.split_at(u32::from_be_bytes([*a, *b, *c, *d]) as usize);
            texts.push(String::from_utf8(text.to_vec()).expect("it was text"));
            rest = next;
        }
        assert_eq!(rest, b"");
        texts
    }

    #[test]
    fn messages_are_sent_in_their_order_whatever_their_size() {
        let mut pending = Pending::new();
        let texts = ["a".repeat(20), "b".repeat(LARGE), "c".repeat(30)];
        for text in &texts {
            push(&mut pending, text);
        }
        let bytes = 3 * PREFIX + 50 + LARGE;
        assert_eq!((pending.len(), pending.bytes()), (3, bytes));
        assert_eq!(sent(&mut pending), texts);
        assert_eq!((pending.len(), pending.bytes()), (0, 0));
    }

    #[test]
    fn a_burst_has_as_many_messages_as_fit_but_one_at_least() {
        let mut pending = Pending::new();
        let rest = BURST - 2 * PREFIX;
        let texts = [2 * BURST, rest - 10, 10, rest - 10, 11].map(|len| "a".repeat(len));
        for text in &texts {
            push(&mut pending, text);
        }
        assert_eq!(sent(&mut pending), texts[..1]);
        assert_eq!(sent(&mut pending), texts[1..3]);
        assert_eq!(sent(&mut pending), texts[3..4]);
        assert_eq!(sent(&mut pending), texts[4..]);
    }

    /// Every operation in a random order, beside a list of all messages.
    #[test]
    fn each_message_is_sent_once_in_order_or_withdrawn() {
        let mut random = fastrand::Rng::with_seed(1);
        let (mut pending, mut model) = (Pending::new(), VecDeque::new());
        for number in 1..20_000 {
            match random.usize(..16) {
                0..12 => {
                    let most = [10, 100, Frame::SMALL, LARGE][random.usize(..4)];
                    let text = "a".repeat(random.usize(..most));
                    let receipt = (random.usize(..8) == 0).then(|| Receipt::new().0);
                    pending.push(&frame(&text), Some(id(number)), receipt);
                    model.push_back((number, text));
                }
                12 if !model.is_empty() => {
                    let (withdrawn, _) = model.remove(random.usize(..model.len())).expect("one");
                    pending.withdraw(id(withdrawn));
                }
                13 => pending.make_room(),
                _ => {
                    let texts = sent(&mut pending);
                    let burst: Vec<_> = model.drain(..texts.len()).map(|(_, text)| text).collect();
                    assert_eq!(texts, burst);
                    let len: usize = texts.iter().map(|text| PREFIX + text.len()).sum();
                    assert!(len <= BURST);
                }
            }
            assert!(pending.len() >= model.len());
            let all = pending.pieces.iter().map(Bytes::len).sum::<usize>() + pending.last.len();
            assert_eq!(pending.bytes(), all);
        }
    }

    #[test]
    fn what_is_withdrawn_is_neither_sent_nor_kept() {
        let mut pending = Pending::new();
        let large = "b".repeat(LARGE);
        let texts = ["a", &large, "c", "d", &large, "e"];
        for (number, text) in (1..).zip(texts) {
            let (receipt, _) = Receipt::new();
            pending.push(&frame(text), Some(id(number)), Some(receipt));
        }
        for number in [2, 4, 7] {
            pending.withdraw(id(number));
        }
        pending.make_room();
        let bytes = 4 * PREFIX + 3 + LARGE;
        assert_eq!((pending.len(), pending.bytes()), (4, bytes));
        for number in [1, 5] {
            pending.withdraw(id(number));
        }
        assert_eq!(sent(&mut pending), ["c", "e"]);
        assert_eq!((pending.len(), pending.bytes()), (0, 0));
    }

    #[test]
    fn a_one_way_message_that_is_withdrawn_is_not_sent_and_others_are() {
        let mut pending = Pending::new();
        let receipts = [1, 2].map(|number| {
            let (receipt, taken) = Receipt::new();
            pending.push(&frame("abc"), Some(id(number)), Some(receipt));
            taken
        });
        pending.withdraw(id(1));
        assert_eq!(sent(&mut pending), ["abc"]);
        let [withdrawn, other] = receipts.map(tokio::sync::oneshot::Receiver::blocking_recv);
        withdrawn.expect_err("it was not sent");
        other.expect("it was sent").expect("nothing has failed");
    }

    #[tokio::test(start_paused = true)]
    async fn a_one_way_message_that_is_late_is_not_sent() {
        let mut pending = Pending::new();
        for (text, timeout) in [("a", 1), ("b", 2)] {
            let deadline = Deadline::after(Some(Duration::from_millis(timeout)));
            let (receipt, _) = Receipt::until(deadline);
            pending.push(&frame(text), None, Some(receipt));
        }
        tokio::time::advance(Duration::from_millis(1)).await;
        assert_eq!(sent(&mut pending), ["b"]);
    }

    #[test]
    fn the_numbers_of_messages_that_are_sent_already_are_not_kept_for_ever() {
        let mut pending = Pending::new();
        push(&mut pending, "a");
        for number in 1..1000 {
            pending.withdraw(id(number));
        }
        assert!(pending.withdrawn.len() <= pending.len());
        assert_eq!(sent(&mut pending), ["a"]);
        pending.withdraw(id(1));
        assert!(pending.withdrawn.is_empty());
    }

    #[test]
    fn memory_is_used_again_once_a_burst_is_gone() {
        let mut pending = Pending::new();
        for _ in 0..10 * PLACE {
            push(&mut pending, "message");
            assert_eq!(sent(&mut pending), ["message"]);
        }
        assert!(pending.last.capacity() <= PLACE);
    }

    #[test]
    fn little_memory_is_kept_of_many_messages_once_they_are_sent() {
        let mut pending = Pending::new();
        for _ in 0..100_000 {
            push(&mut pending, &"a".repeat(100));
        }
        while pending.len() > 0 {
            sent(&mut pending);
        }
        push(&mut pending, "a");
        assert!(pending.last.capacity() <= 2 * BURST);
        assert!(pending.numbers.capacity() <= KEPT);
    }
}
