use gorums_runtime::{Manager, Replies};
use register::register_gorums::{RegisterConfiguration, RegisterQuorumSpec};
use register::{ReadRequest, State};
use std::{error::Error, time::Duration};

pub mod register {
    gorums_runtime::include_proto!("register");
}

type BoxError = Box<dyn Error + Send + Sync>;

struct Newest;

impl RegisterQuorumSpec for Newest {
    /// Runs after each reply, until it returns a result.
    fn read_qf(&self, replies: &mut Replies<State>) -> Option<State> {
        if !replies.is_majority() {
            return None;
        }
        replies.take_max_by_key(|state| state.timestamp)
    }
}

pub async fn write_and_read(addresses: Vec<String>, value: String) -> Result<State, BoxError> {
    let builder = Manager::builder().addresses(addresses).default_timeout(Duration::from_secs(5));
    let manager = builder.connect_lazy().await?;
    let register = RegisterConfiguration::new(manager.configuration()).with_spec(Newest);

    let current = register.read(ReadRequest {}).await?;
    register.write(State { value, timestamp: current.timestamp + 1 }).majority().await?;
    Ok(register.read(ReadRequest {}).await?)
}
