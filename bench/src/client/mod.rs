//! The clients of all systems.

mod bare;
mod by_hand;
mod channel;
mod load;
mod ours;

use crate::args::{Call, Setup, System};
use crate::error::Error;
#[cfg(feature = "tarpc")]
use crate::over_tarpc::TarpcClient;
use crate::servers::Servers;
use crate::tcp::TcpClient;

use bare::Bare;
use by_hand::ByHand;
pub(crate) use channel::{endpoint, tuned_endpoint};
pub(crate) use load::Load;
use ours::Ours;

/// A client of one system, connected to all servers.
pub(crate) enum Client {
    Ours(Box<Ours>),
    ByHand(ByHand),
    Bare(Bare),
    Tcp(TcpClient),
    #[cfg(feature = "tarpc")]
    Tarpc(TarpcClient),
    Idle,
}

impl Client {
    pub(crate) async fn connect(
        system: System,
        servers: &Servers,
        quorum: usize,
        setup: &Setup,
    ) -> Result<Self, Error> {
        match system {
            System::Streams | System::Http2 | System::Grpc => {
                let ours = Ours::connect(system, servers, quorum, setup).await?;
                Ok(Self::Ours(Box::new(ours)))
            }
            _ if setup.tls.is_some() => Err(Error::NoTls(system.name())),
            System::Tonic => ByHand::connect(servers, quorum, setup.timeout())
                .await
                .map(Self::ByHand),
            System::Bare => Bare::connect(servers, quorum).await.map(Self::Bare),
            System::Tcp if servers.tcp.len() < servers.grpc.len() => Err(Error::NoTcp),
            System::Tcp => {
                let client = TcpClient::connect(&servers.tcp, quorum).await;
                client.map(Self::Tcp).map_err(|source| Error::Connect {
                    address: servers.tcp.join(","),
                    source: source.into(),
                })
            }
            System::Tarpc | System::TarpcSpawned if servers.tcp.is_empty() => {
                Err(Error::NoTarpcRemotes)
            }
            #[cfg(feature = "tarpc")]
            System::Tarpc | System::TarpcSpawned => {
                let client = TarpcClient::connect(&servers.tcp, quorum, setup.timeout()).await?;
                Ok(Self::Tarpc(client))
            }
            #[cfg(not(feature = "tarpc"))]
            System::Tarpc | System::TarpcSpawned => Err(Error::NoTarpc),
            System::Idle => Ok(Self::Idle),
        }
    }

    /// Runs `load` with calls of one type.
    pub(crate) fn run_load<L: Load>(self, load: L, call: Call) -> L::Output {
        match self {
            Self::Ours(ours) => ours.run_load(load, call),
            Self::ByHand(client) if call.is_job() => {
                load.of(move |payload| client.run_job(payload))
            }
            Self::ByHand(client) => load.of(move |payload| client.call(payload)),
            Self::Bare(client) => load.of(move |payload| client.call(&payload.data)),
            Self::Tcp(client) => load.of(move |payload| client.call(&payload.data)),
            #[cfg(feature = "tarpc")]
            Self::Tarpc(client) if call.is_job() => {
                load.of(move |payload| client.clone().run_job(payload.clone()))
            }
            #[cfg(feature = "tarpc")]
            Self::Tarpc(client) => load.of(move |payload| client.clone().call(payload.clone())),
            Self::Idle => load.of(|_| async {
                tokio::task::yield_now().await;
                Ok(())
            }),
        }
    }

    /// Checks that this build has the system, and that the system supports the call type.
    pub(crate) fn check(system: System, call: Call) -> Result<(), Error> {
        match (system, call) {
            (System::Tarpc | System::TarpcSpawned, _) if !cfg!(feature = "tarpc") => {
                Err(Error::NoTarpc)
            }
            (System::Streams | System::Http2 | System::Grpc, _) | (_, Call::Quorum) => Ok(()),
            (System::Tonic | System::Tarpc | System::TarpcSpawned, _) if call.is_job() => Ok(()),
            _ => Err(Error::NoSuchCall {
                system: system.name(),
                call: call.name(),
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn baselines_support_only_quorum_calls() {
        for system in System::ALL {
            assert!(Client::check(system, Call::Quorum).is_ok());
            let ours = matches!(system, System::Streams | System::Grpc);
            assert_eq!(Client::check(system, Call::Multicast).is_ok(), ours);
        }
    }
}
