//! Name resolution.

use std::collections::HashSet;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use tokio::net::lookup_host;

use super::last_answers::{LastAnswers, Lookup};
use crate::rpc::{Address, NodeAddress};
use crate::util::{Panicked, Tasks, catch_panic_async, debug_fields};

type Resolve = dyn Fn(String) -> Lookup + Send + Sync;

/// The cause of a timeout during a lookup.
pub(super) const NO_ANSWER: &str = "no answer from DNS";

/// The address passed to connectors that do not use one.
const PLACEHOLDER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

/// A function that resolves host names: the system's by default, or supplied by the user.
#[derive(Clone)]
pub(crate) struct Resolver {
    look_up: Arc<Resolve>,
    /// Set if the manager uses stale addresses.
    last_answers: Option<LastAnswers>,
}

impl Resolver {
    fn from_fn(look_up: impl Fn(String) -> Lookup + Send + Sync + 'static) -> Self {
        Self {
            look_up: Arc::new(look_up),
            last_answers: None,
        }
    }

    /// Returns the operating system's resolver.
    pub(crate) fn system() -> Self {
        Self::from_fn(|name| {
            async move {
                // `getaddrinfo` expects a scoped IPv6 address without brackets.
                Ok(match split_bracketed(&name) {
                    Some(host_and_port) => lookup_host(host_and_port).await?.collect(),
                    None => lookup_host(name).await?.collect(),
                })
            }
            .boxed()
        })
    }

    /// Returns a resolver for connectors that ignore the address.
    pub(crate) fn placeholder() -> Self {
        Self::from_fn(|_| std::future::ready(Ok(vec![PLACEHOLDER])).boxed())
    }

    /// Wraps the user's `resolve` function. A panic in it fails the attempt.
    pub(crate) fn new<F, Fut>(resolve: F) -> Self
    where
        F: Fn(String) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = io::Result<Vec<SocketAddr>>> + Send + 'static,
    {
        let resolve = Arc::new(resolve);
        Self::from_fn(move |name: String| {
            let resolve = Arc::clone(&resolve);
            let resolving = catch_panic_async({
                let name = name.clone();
                async move { resolve(name).await }
            });
            async move {
                resolving.await.unwrap_or_else(|Panicked(message)| {
                    let error = format!("the resolver panicked for {name}: {message}");
                    Err(io::Error::other(error))
                })
            }
            .boxed()
        })
    }

    /// Falls back to each name's last answer from now on. Slow lookups continue in `tasks`.
    pub(crate) fn keep_last_answers(&mut self, tasks: Tasks, connect_timeout: Duration) {
        self.last_answers = Some(LastAnswers::new(tasks, connect_timeout));
    }

    /// Forgets the last answers for all names but those of `nodes`.
    pub(crate) fn retain_names(&self, nodes: impl Iterator<Item = Arc<NodeAddress>>) {
        let Some(last_answers) = &self.last_answers else {
            return;
        };

        let names = nodes.filter_map(|node| match &node.address {
            Address::Name { name, .. } => Some(name.clone()),
            _ => None,
        });
        let names: HashSet<String> = names.collect();
        last_answers.retain(|name| names.contains(name));
    }

    /// Like [`resolve`](Self::resolve), but fails after `timeout`.
    pub(crate) async fn resolve_within(
        &self,
        address: &Address,
        timeout: Duration,
    ) -> io::Result<Vec<SocketAddr>> {
        let resolved = tokio::time::timeout(timeout, self.resolve(address)).await;
        resolved.unwrap_or_else(|_| {
            let message = format!("{NO_ANSWER} within {timeout:?}");
            Err(io::Error::new(io::ErrorKind::TimedOut, message))
        })
    }

    /// Resolves `address` to at least one IP address, in order of preference.
    pub(super) async fn resolve(&self, address: &Address) -> io::Result<Vec<SocketAddr>> {
        let name = match address {
            Address::Socket(socket) => return Ok(vec![*socket]),
            Address::Name { name, .. } => name,
            Address::Unusable(why) => {
                return Err(io::Error::new(io::ErrorKind::InvalidInput, &**why));
            }
            // The Unix connector ignores the IP address.
            #[cfg(unix)]
            Address::Unix(_) => return Ok(vec![PLACEHOLDER]),
        };

        let lookup = (self.look_up)(name.clone());
        let answer = match &self.last_answers {
            Some(last_answers) => last_answers.resolve(name, lookup).await,
            None => lookup.await,
        };

        let resolved = answer.map_err(|error| {
            io::Error::new(error.kind(), format!("cannot resolve {name}: {error}"))
        })?;
        if resolved.is_empty() {
            Err(io::Error::new(
                io::ErrorKind::NotFound,
                format!("{name} has no IP address"),
            ))
        } else {
            Ok(resolved)
        }
    }
}

debug_fields!(Resolver, |_| {});

/// Splits `[host]:port`. Returns `None` for any other form.
fn split_bracketed(name: &str) -> Option<(&str, u16)> {
    let (host, port) = name.strip_prefix('[')?.rsplit_once("]:")?;
    Some((host, port.parse().ok()?))
}

#[cfg(test)]
mod tests {
    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn resolves_scoped_ipv6_address() {
        use super::{Address, Resolver, SocketAddr};

        let address = Address::parse("[fe80::1%lo]:80").expect("an address");
        let resolved = Resolver::system().resolve(&address).await;
        let [SocketAddr::V6(resolved)] = resolved.expect("the loopback interface")[..] else {
            panic!("it is one IPv6 address");
        };
        assert_eq!(resolved.ip().to_string(), "fe80::1");
        assert_eq!(resolved.port(), 80);
        assert_ne!(resolved.scope_id(), 0);
    }
}
