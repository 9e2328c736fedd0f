//! The status that a server sends at a deadline, which other clients pass on unchanged.

use tests::soon;
use tonic::codegen::{Bytes, http};
use tonic::{Code, Status};

use super::fixture::{Call, Host, NODE, service};

#[tokio::test(start_paused = true)]
async fn server_answers_an_expired_call_with_deadline_exceeded() {
    let host = Host::of(service(async |call: Call| {
        call.ctx.cancelled().await;
        Err(Status::cancelled("the handler gave up"))
    }));
    let socket = host.servers.connect(NODE, &host.link).expect("a socket");
    let (mut client, connection) = h2::client::handshake(socket).await.expect("HTTP/2");
    tokio::spawn(connection);

    // The handler of `Meet` ignores its deadline.
    for method in ["Meet", "Import"] {
        let request = http::Request::post(format!("http://rows.test/rows.Rows/{method}"))
            .header("content-type", "application/grpc")
            .header("grpc-timeout", "50m")
            .body(())
            .expect("a request");
        let (response, mut body) = client.send_request(request, false).expect("a stream");
        let empty_message = Bytes::from_static(&[0; 5]);
        body.send_data(empty_message, true).expect("an open stream");

        let response = soon(method, response).await.expect("a response");
        let status = Status::from_header_map(response.headers()).expect("a status");
        assert_eq!(status.code(), Code::DeadlineExceeded, "{method}");
    }
}
