use std::time::Duration;

use gorums_runtime::quorum::Quorums;
use gorums_runtime::{Manager, NodeId, Replies};

mod register {
    gorums_runtime::include_proto!("register");
}
use register::register_gorums::{RegisterConfiguration, RegisterQuorumSpec};
use register::{ReadRequest, State};

struct Agreed {
    quorums: Quorums<NodeId>,
}

impl RegisterQuorumSpec for Agreed {
    /// Waits until a quorum of the replicas has sent the same state.
    fn read_qf(&self, replies: &mut Replies<State>) -> Option<State> {
        replies.find_agreed(&self.quorums, |state| state).cloned()
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let addresses: Vec<String> = std::env::args().skip(1).collect();
    if addresses.is_empty() {
        return Err("usage: client HOST:PORT...".into());
    }

    let builder = Manager::builder().addresses(addresses).default_timeout(Duration::from_secs(1));
    let manager = builder.connect_lazy().await?;

    let nodes = manager.configuration();
    let quorums = nodes.majority();
    let register = RegisterConfiguration::new(nodes).with_spec(Agreed { quorums });

    let agreed = register.read(ReadRequest {}).await?;
    println!("{}", agreed.value);
    Ok(())
}
