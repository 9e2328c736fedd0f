//! Long errors of a Go server, which is a mock here. Go cuts headers into frames of 16 KiB, even if
//! the client takes larger ones.

use std::io;

use gorums_runtime::{Manager, NodeId, Transport};
use tests::register::ReadRequest;
use tests::register::register_gorums::RegisterNode;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tonic::Code;

use crate::http2::{
    CONTINUATION, END_HEADERS, END_STREAM, HEADERS, PREFACE, SETTINGS, frame, read_frame,
};

const KIB: usize = 1024;

/// Encodes a header as an uncompressed HPACK literal.
fn literal(name: &str, value: &str) -> Vec<u8> {
    const MAX_PREFIX: usize = 127;

    let mut bytes = vec![0];
    for text in [name, value] {
        bytes.push(text.len().min(MAX_PREFIX) as u8);
        if let Some(rest) = text.len().checked_sub(MAX_PREFIX) {
            prost::encoding::encode_varint(rest as u64, &mut bytes);
        }
        bytes.extend(text.as_bytes());
    }
    bytes
}

/// Returns the frames of an `InvalidArgument` with a message of `bytes`.
fn long_error(stream: u32, bytes: usize) -> Vec<u8> {
    let headers = [
        literal(":status", "200"),
        literal("content-type", "application/grpc"),
        literal("grpc-status", "3"),
        literal("grpc-message", &"x".repeat(bytes)),
    ];
    let block = headers.concat();
    let (first, rest) = block.split_at(16 * KIB);

    let mut frames = frame(HEADERS, END_STREAM, stream, first);
    let mut chunks = rest.chunks(16 * KIB);
    while let Some(chunk) = chunks.next() {
        let flags = if chunks.len() == 0 { END_HEADERS } else { 0 };
        frames.extend(frame(CONTINUATION, flags, stream, chunk));
    }
    frames
}

async fn serve(mut socket: DuplexStream, message_bytes: usize) -> io::Result<()> {
    socket.write_all(&frame(SETTINGS, 0, 0, &[])).await?;
    socket.read_exact(&mut [0; PREFACE.len()]).await?;

    loop {
        let (header, _) = read_frame(&mut socket).await?;
        if let [_, _, _, HEADERS, _, stream @ ..] = header {
            let stream = u32::from_be_bytes(stream);
            socket.write_all(&long_error(stream, message_bytes)).await?;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn headers_in_small_frames_arrive_up_to_max_header_size() {
    for max_kib in [20, 96, 97, 120, 256, 1024] {
        let builder = Manager::builder()
            .node(NodeId::new(1), "10.0.0.1:4000")
            .transport(Transport::Grpc)
            .max_header_size(max_kib * KIB)
            .connector(move |_| async move {
                let (client, server) = tokio::io::duplex(64 * KIB);
                tokio::spawn(serve(server, (max_kib - 1) * KIB));
                Ok(client)
            });
        let manager = builder.connect().await.unwrap();
        let node = RegisterNode::new(manager.node(NodeId::new(1)).unwrap());

        let on_h2 = node.read_no_qc(ReadRequest {}).await.unwrap_err();
        assert_eq!(on_h2.code(), Code::InvalidArgument, "{max_kib}: {on_h2}");

        let on_tonic = node.client().read_no_qc(ReadRequest {}).await.unwrap_err();
        assert_eq!(on_tonic.code(), Code::InvalidArgument, "{max_kib}");
    }
}
