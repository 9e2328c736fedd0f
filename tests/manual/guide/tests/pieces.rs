//! Carries a consensus library's messages of any size, in order, by cutting them into pieces.
//!
//! Copy the constants, `sender`, `send_pieces` and `assemble`, and the service `Pieces` from
//! `gorums-runtime/guide/example/log.proto`. Its method is a `unicast` on its own lane. Create one
//! `sender` per peer. Send heartbeats with another method, so that they do not wait behind the
//! pieces.
//!
//! This carries messages from 1 byte to 1 GB. A message over 16 MiB takes more than half of the
//! queue, so its repeats are dropped until its last piece has been sent. The library still builds
//! each repeat, so raise its resend timeout to several seconds.

use std::error::Error;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gorums_runtime::guide::example::log::{
    Log, LogConfiguration, Piece, PiecesNode, PiecesReplica, PiecesReplicaServer,
};
use gorums_runtime::server::Router;
use gorums_runtime::{CallOptions, Context, NodeId, testing};

const PIECE_BYTES: usize = 64 * 1024;
/// Bounds the memory that a faulty peer can fill at the receiver.
const MAX_MESSAGE_BYTES: u64 = 1_000_000_000;

const QUEUE_BYTES: usize = 32 * 1024 * 1024;
/// A tiny message counts as this size, which bounds the number of queued messages.
const MIN_CHARGE_BYTES: usize = 64;
/// A huge message counts as this size. It fits the queue with 8 MiB to spare, but its repeat does
/// not.
const MAX_CHARGE_BYTES: usize = 24 * 1024 * 1024;

/// Returns a function that queues a message, or drops it and returns false.
fn sender(peer: PiecesNode) -> impl Fn(Vec<u8>) -> bool {
    let peer = peer.with_options(CallOptions::inherit().with_timeout(Duration::MAX));
    let (queue, mut queued) = tokio::sync::mpsc::unbounded_channel::<(Vec<u8>, _)>();
    tokio::spawn(async move {
        while let Some((message, _permit)) = queued.recv().await {
            send_pieces(&peer, &message).await;
        }
    });

    let room = Arc::new(tokio::sync::Semaphore::new(QUEUE_BYTES));
    move |message| {
        let charge = message.len().clamp(MIN_CHARGE_BYTES, MAX_CHARGE_BYTES);
        let Ok(permit) = Arc::clone(&room).try_acquire_many_owned(charge as u32) else {
            return false;
        };
        queue.send((message, permit)).is_ok()
    }
}

/// Gives up at the first error, because the library repeats a lost message.
async fn send_pieces(peer: &PiecesNode, message: &[u8]) {
    let Ok(message_id) = getrandom::u64() else {
        return;
    };
    let len = message.len() as u64;

    for (index, data) in message.chunks(PIECE_BYTES).enumerate() {
        let offset = (index * PIECE_BYTES) as u64;
        let piece = Piece {
            message_id,
            offset,
            len,
            data: data.to_vec(),
        };
        let Ok(()) = peer.carry(piece).await else {
            return;
        };
    }
}

/// Returns the message that `piece` completes. The handler keeps a `partial` for each `ctx.peer()`.
fn assemble(partial: &mut Piece, piece: Piece) -> Option<Vec<u8>> {
    let is_next =
        piece.message_id == partial.message_id && piece.offset == partial.data.len() as u64;
    if piece.offset == 0 {
        *partial = piece;
    } else if is_next && piece.offset < MAX_MESSAGE_BYTES {
        partial.data.extend(piece.data);
    } else {
        return None;
    }

    if partial.data.len() as u64 != partial.len {
        return None;
    }
    Some(std::mem::take(partial).data)
}

/// A replica that records the first byte and the size of each complete message.
#[derive(Default)]
struct Inbox(Mutex<(Piece, Vec<(u8, usize)>)>);

impl PiecesReplica for Inbox {
    async fn carry(&self, _: &Context, piece: Piece) {
        let (partial, received) = &mut *self.0.lock().unwrap();
        received.extend(assemble(partial, piece).map(|message| (message[0], message.len())));
    }
}

#[tokio::test(start_paused = true)]
async fn large_messages_arrive_in_order_beside_heartbeats() -> Result<(), Box<dyn Error>> {
    const LARGE_BYTES: usize = 100_000_000;
    let inbox = Arc::new(Inbox::default());
    let received = || std::mem::take(&mut inbox.0.lock().unwrap().1);
    let served = Arc::clone(&inbox);
    let systems = testing::systems(2, move |system| {
        let pieces = PiecesReplicaServer::shared(Arc::clone(&served));
        Router::new()
            .add_replica(pieces)
            .add_replica(Log::of(system))
    })
    .await?;
    let [leader, follower] = [1, 2].map(NodeId::new);
    let link = systems.link(leader, follower).with_rate(200_000_000);
    systems.slow(leader, follower, Duration::from_millis(10));
    let members = systems.system(leader).configuration();
    let send = sender(PiecesNode::new(members.node(follower)?));
    let heartbeats = LogConfiguration::new(members).node(follower)?;

    // The large message takes four seconds, and is repeated meanwhile.
    let mut seconds = tokio::time::interval(Duration::from_secs(1));
    for number in 1..=4 {
        seconds.tick().await;
        assert_eq!(send(vec![0; LARGE_BYTES]), number == 1);
        assert!(send(vec![number]));
        heartbeats
            .read(())
            .with_timeout(Duration::from_millis(100))
            .await?;
    }
    tokio::time::sleep(Duration::from_millis(1500)).await;
    assert_eq!(
        received(),
        [(0, LARGE_BYTES), (1, 1), (2, 1), (3, 1), (4, 1)]
    );

    // A lost connection costs only the message in transit.
    assert!(send(vec![0; LARGE_BYTES]));
    tokio::time::sleep(Duration::from_millis(100)).await;
    link.reset();
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(send(vec![5; 100_000]));
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(received(), [(5, 100_000)]);
    Ok(())
}
