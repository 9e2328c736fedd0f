use super::*;
use crate::trace::{Formats, Level};

const CLIENT: Host = Host::Replica(1);
const SERVER: Host = Host::Replica(2);

/// The bytes that a client sends on one carrier.
struct Script {
    opening: Vec<u8>,
    /// Bytes that only show that the client is alive.
    signal: Vec<u8>,
    request: Vec<u8>,
}

fn frame(kind: u8, payload: &[u8]) -> Vec<u8> {
    [&[0, 0, payload.len() as u8, kind, 0, 0, 0, 0, 1], payload].concat()
}

fn prefixed(flag: u8, message: &[u8]) -> Vec<u8> {
    [&[flag, 0, 0, 0, message.len() as u8], message].concat()
}

fn scripts() -> [Script; 2] {
    let settings = [&[b'P'; 24][..], &frame(4, &[0; 12])].concat();
    let request = prefixed(0, b"\x08\x01\x12\x08a.B.Read");
    let keepalive = prefixed(0, b"\x22\x13\x0a\x11gorums-keep-alive");

    let http2 = Script {
        opening: [settings.clone(), frame(1, b"headers")].concat(),
        signal: frame(6, &[0; 8]),
        request: frame(0, &request),
    };
    let direct = Script {
        opening: [settings, prefixed(0x80, b"head")].concat(),
        signal: keepalive,
        request,
    };
    [http2, direct]
}

/// A client's end of a connection.
struct Connection {
    network: Network,
    trace: Trace,
    id: EndId,
}

impl Connection {
    fn new(effect: Option<Effect>) -> Self {
        let mut rng = Rng::with_seed(1);
        let mut network = Network::new(&[CLIENT, SERVER], Duration::ZERO, &mut rng);
        let _incoming = network.listen(SERVER);
        let id = network.connect(CLIENT, SERVER).unwrap();

        if let Some(effect) = effect {
            let routes = BTreeSet::from([(CLIENT, SERVER)]);
            network.add_rule(0, Rule { routes, effect }, &mut rng);
        }
        let trace = Trace::new(Level::Faults, Formats::default());
        Self { network, trace, id }
    }

    /// Sends `bytes` in one step, and returns the subjects of its actions.
    fn send(&mut self, bytes: &[u8]) -> Vec<String> {
        let written = self.network.poll_write(self.id, bytes, Waker::noop());
        assert!(matches!(written, Poll::Ready(Ok(_))));

        let actions = self.network.flush(&self.trace).into_iter();
        actions.map(|action| action.subject).collect()
    }

    /// Returns the number of bytes that reach the server without a delay.
    fn prompt_bytes(&mut self) -> usize {
        self.network.deliver(MIN_LATENCY, &self.trace);
        self.network.end(self.id.peer()).received.len()
    }
}

#[test]
fn only_a_request_is_an_action_however_the_bytes_are_split() {
    for script in scripts() {
        let mut connection = Connection::new(None);
        for byte in script.opening {
            assert!(connection.send(&[byte]).is_empty());
        }
        assert!(connection.send(&script.signal).is_empty());

        let (start, end) = script.request.split_at(script.request.len() - 1);
        connection.send(start);
        assert_eq!(connection.send(end), ["Read"]);
    }
}

#[test]
fn only_a_request_is_dropped() {
    for script in scripts() {
        let mut connection = Connection::new(Some(Effect::Drop {
            percent: 100,
            only_requests: true,
        }));
        connection.send(&script.opening);
        connection.send(&script.signal);
        assert!(!connection.network.end(connection.id).is_reset);

        connection.send(&script.request);
        assert!(connection.network.end(connection.id).is_reset);
    }
}

#[test]
fn only_a_request_is_delayed() {
    for script in scripts() {
        let mut connection = Connection::new(Some(Effect::Delay {
            percent: 100,
            max: Duration::from_secs(1000),
        }));
        for bytes in [&script.opening, &script.signal, &script.request] {
            connection.send(bytes);
        }

        let expected = script.opening.len() + script.signal.len();
        assert_eq!(connection.prompt_bytes(), expected);
    }
}

#[test]
fn write_waits_until_the_peer_has_read() {
    let mut connection = Connection::new(None);
    connection.send(&vec![0xff; MAX_UNREAD_BYTES]);

    let Connection { network, id, .. } = &mut connection;
    assert!(network.poll_write(*id, &[0], Waker::noop()).is_pending());

    network.record_read(id.peer(), 1);
    assert!(network.end(*id).writer.is_none(), "the writer is woken");
    assert!(network.poll_write(*id, &[0], Waker::noop()).is_ready());
}
