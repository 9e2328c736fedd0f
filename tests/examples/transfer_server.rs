//! Serves the scripted `Transfer` replica to the tests in `examples/go`, and prints its events.

use gorums_runtime::Server;
use tests::golden::streaming::transfer_gorums::TransferReplicaServer;
use tests::transfer::Replica;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let (replica, mut events) = Replica::new();
    let server = Server::new(TransferReplicaServer::new(replica));
    let server = server.bind("127.0.0.1:0").await?;
    println!("serving on {}", server.address());

    let _running = server.start();
    loop {
        println!("{}", events.next().await);
    }
}
