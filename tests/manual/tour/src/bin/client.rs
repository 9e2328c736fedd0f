use std::time::Duration;

use gorums_runtime::{Manager, Replies};

mod register {
    gorums_runtime::include_proto!("register");
}
use register::register_gorums::{RegisterConfiguration, RegisterQuorumSpec};
use register::{ReadRequest, State};

struct Agreed;

impl RegisterQuorumSpec for Agreed {
    /// Waits until a majority of the replicas has sent the same state.
    fn read_qf(&self, replies: &mut Replies<State>) -> Option<State> {
        replies.find_agreed(&replies.majority(), |state| state).cloned()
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

    let register = RegisterConfiguration::new(manager.configuration()).with_spec(Agreed);

    let agreed = register.read(ReadRequest {}).await?;
    println!("{}", agreed.value);
    Ok(())
}
