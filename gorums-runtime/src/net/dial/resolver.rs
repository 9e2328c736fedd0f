//! Name resolution.

use std::collections::HashSet;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use super::backoff::Backoff;
use super::last_answers::{LastAnswers, Resolved};
use super::lookup::{LookupFn, within};
use crate::rpc::{Address, NodeAddress};
use crate::util::{Tasks, debug_fields};

/// The address passed to connectors that do not use one.
const PLACEHOLDER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

/// The error of a lookup that has failed or has found no address.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Unresolved(String);

impl Unresolved {
    pub(super) fn is_in(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|cause| cause.is::<Self>())
    }
}

/// The resolver of a manager's addresses: the system's by default, or supplied by the user.
#[derive(Clone)]
pub(crate) struct Resolver {
    source: LookupFn,
    /// Set if the manager uses stale addresses.
    last_answers: Option<LastAnswers>,
}

impl Resolver {
    /// Returns the operating system's resolver.
    pub(crate) fn system() -> Self {
        Self {
            source: LookupFn::system(),
            last_answers: None,
        }
    }

    /// Returns a resolver for connectors that ignore the address.
    pub(crate) fn placeholder() -> Self {
        Self::new(|_| std::future::ready(Ok(vec![PLACEHOLDER])))
    }

    /// Wraps the user's `resolve` function. A panic in it fails the attempt.
    pub(crate) fn new<F, Fut>(resolve: F) -> Self
    where
        F: Fn(String) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = io::Result<Vec<SocketAddr>>> + Send + 'static,
    {
        Self {
            source: LookupFn::user(resolve),
            last_answers: None,
        }
    }

    /// Falls back to each name's last answer from now on. Slow lookups continue in `tasks`.
    pub(crate) fn keep_last_answers(
        &mut self,
        tasks: Tasks,
        connect_timeout: Duration,
        backoff: Backoff,
    ) {
        let source = self.source.clone();
        self.last_answers = Some(LastAnswers::new(source, tasks, connect_timeout, backoff));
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

    /// Like [`resolve`](Self::resolve), but fails after `timeout`. Its callers have their own
    /// pace, so the lookup does not wait for a back-off.
    pub(crate) async fn resolve_within(
        &self,
        address: &Address,
        timeout: Duration,
    ) -> io::Result<Vec<SocketAddr>> {
        if let (Some(last_answers), Address::Name { name, .. }) = (&self.last_answers, address) {
            last_answers.skip_backoff(name);
        }

        let answer = within(timeout, self.resolve(address)).await?;
        Ok(answer.addresses)
    }

    /// Resolves `address` to at least one IP address, in order of preference.
    pub(super) async fn resolve(&self, address: &Address) -> io::Result<Resolved> {
        let name = match address {
            Address::Socket(socket) => return Ok(Resolved::fresh(vec![*socket])),
            Address::Name { name, .. } => name,
            Address::Unusable(why) => {
                return Err(io::Error::new(io::ErrorKind::InvalidInput, &**why));
            }
            // The Unix connector ignores the IP address.
            #[cfg(unix)]
            Address::Unix(_) => return Ok(Resolved::fresh(vec![PLACEHOLDER])),
        };

        let resolved = match &self.last_answers {
            Some(last_answers) => last_answers.resolve(name).await,
            None => self.source.look_up(name).await.map(Resolved::fresh),
        };

        let answer = resolved.map_err(|error| {
            let cause = Unresolved(format!("cannot resolve {name}: {error}"));
            io::Error::new(error.kind(), cause)
        })?;
        if answer.addresses.is_empty() {
            Err(io::Error::new(
                io::ErrorKind::NotFound,
                Unresolved(format!("{name} has no IP address")),
            ))
        } else {
            Ok(answer)
        }
    }
}

debug_fields!(Resolver, |_| {});

#[cfg(test)]
mod tests {
    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn resolves_scoped_ipv6_address() {
        use super::{Address, Resolver, SocketAddr};

        let address = Address::parse("[fe80::1%lo]:80").expect("an address");
        let resolved = Resolver::system().resolve(&address).await;
        let answer = resolved.expect("the loopback interface");
        let [SocketAddr::V6(resolved)] = answer.addresses[..] else {
            panic!("it is one IPv6 address");
        };
        assert_eq!(resolved.ip().to_string(), "fe80::1");
        assert_eq!(resolved.port(), 80);
        assert_ne!(resolved.scope_id(), 0);
    }
}
