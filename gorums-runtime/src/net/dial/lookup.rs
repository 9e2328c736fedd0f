//! One lookup of a host name, by the system's resolver or the user's.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::net::lookup_host;
use tokio::time::timeout;

use crate::util::{Panicked, catch_panic_async, debug_fields};

/// The cause of a timeout during a lookup.
pub(super) const NO_ANSWER: &str = "no answer from DNS";

/// A lookup that starts when it is first polled.
type Lookup = BoxFuture<'static, io::Result<Vec<SocketAddr>>>;

/// A function that looks up host names.
#[derive(Clone)]
pub(super) struct LookupFn {
    look_up: Arc<dyn Fn(String) -> Lookup + Send + Sync>,
    is_system: bool,
}

impl LookupFn {
    /// Returns the operating system's resolver.
    pub(super) fn system() -> Self {
        let look_up = |name: String| {
            async move {
                // `getaddrinfo` expects a scoped IPv6 address without brackets.
                Ok(match split_bracketed(&name) {
                    Some(host_and_port) => lookup_host(host_and_port).await?.collect(),
                    None => lookup_host(name).await?.collect(),
                })
            }
            .boxed()
        };

        Self {
            look_up: Arc::new(look_up),
            is_system: true,
        }
    }

    /// Returns the system's resolver, with the lookups of `mock` instead of `getaddrinfo`.
    #[cfg(test)]
    pub(super) fn system_with(mock: Self) -> Self {
        Self {
            look_up: mock.look_up,
            ..Self::system()
        }
    }

    /// Wraps the user's `resolve` function. A panic in it fails the lookup.
    pub(super) fn user<F, Fut>(resolve: F) -> Self
    where
        F: Fn(String) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = io::Result<Vec<SocketAddr>>> + Send + 'static,
    {
        let resolve = Arc::new(resolve);
        let look_up = move |name: String| {
            let resolve = Arc::clone(&resolve);
            let resolving = catch_panic_async({
                let name = name.clone();
                async move { resolve(name).await }
            });
            async move {
                resolving.await.unwrap_or_else(|Panicked(_)| {
                    let error = format!("the resolver panicked for {name}");
                    Err(io::Error::other(error))
                })
            }
            .boxed()
        };

        Self {
            look_up: Arc::new(look_up),
            is_system: false,
        }
    }

    /// Returns whether this is the system's resolver. Dropping one of its lookups does not stop
    /// `getaddrinfo`, which keeps its thread.
    pub(super) fn is_system(&self) -> bool {
        self.is_system
    }

    pub(super) fn look_up(&self, name: &str) -> Lookup {
        (self.look_up)(name.to_owned())
    }
}

debug_fields!(LookupFn, |source| { is_system: source.is_system });

/// Fails `lookup` after `limit`.
pub(super) async fn within<T>(
    limit: Duration,
    lookup: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    timeout(limit, lookup).await.unwrap_or_else(|_| {
        let message = format!("{NO_ANSWER} within {limit:?}");
        Err(io::Error::new(io::ErrorKind::TimedOut, message))
    })
}

/// Splits `[host]:port`. Returns `None` for any other form.
fn split_bracketed(name: &str) -> Option<(&str, u16)> {
    let (host, port) = name.strip_prefix('[')?.rsplit_once("]:")?;
    Some((host, port.parse().ok()?))
}
