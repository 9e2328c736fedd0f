//! Runs nginx or HAProxy on loopback, with a configuration from the manual.

use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{env, fs, thread};

use gorums_runtime::testing::{Link, Socket};
use gorums_runtime::{ManagerBuilder, Server};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

use crate::proxies::mock::{client, serve};

const MANUAL: &str = include_str!("../../../../docs/proxies.md");

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Nginx,
    HaproxyTcp,
    HaproxyHttp,
}

impl Kind {
    pub(super) fn installed() -> impl Iterator<Item = Self> {
        let all = [Self::Nginx, Self::HaproxyTcp, Self::HaproxyHttp];
        all.into_iter().filter(|kind| {
            let is_installed = kind.program().is_some();
            if !is_installed {
                eprintln!(
                    "skipping {kind:?}, because {} is not installed",
                    kind.name()
                );
            }
            is_installed
        })
    }

    fn name(self) -> &'static str {
        match self {
            Self::Nginx => "nginx",
            Self::HaproxyTcp | Self::HaproxyHttp => "haproxy",
        }
    }

    fn program(self) -> Option<PathBuf> {
        let path = env::var_os("PATH").unwrap_or_default();
        let folders = env::split_paths(&path).chain(["/usr/sbin".into()]);
        folders
            .map(|it| it.join(self.name()))
            .find(|it| it.is_file())
    }

    /// Returns the manual's configuration block.
    fn block(self) -> &'static str {
        let fence = format!("```{}\n", self.name());
        let index = if self == Self::HaproxyHttp { 2 } else { 1 };
        let block = MANUAL.split(&fence).nth(index).expect("a block");
        block.split_once("```").expect("its end").0
    }
}

/// A proxy's process. Both of its sides pass through links, so that a test can break them.
pub(super) struct Running {
    pub(super) address: SocketAddr,
    pub(super) front: Link,
    pub(super) back: Link,
    kind: Kind,
    backend_connections: Arc<AtomicUsize>,
    process: Child,
    _folder: TempDir,
}

impl Running {
    /// Starts `server`, and a proxy in front of it.
    pub(super) async fn start(kind: Kind, server: Server) -> Self {
        Self::in_front_of(kind, serve(server)).await
    }

    /// Starts a proxy that passes its backend connections to `accept`.
    pub(super) async fn in_front_of(kind: Kind, accept: impl Fn(Socket) + Send + 'static) -> Self {
        let backend = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let backend_address = backend.local_addr().expect("it is bound").to_string();
        let block = kind.block().replace("127.0.0.1:4001", &backend_address);
        let (back, backend_connections) = (Link::new(), Arc::<AtomicUsize>::default());
        let link = back.clone();
        let count = Arc::clone(&backend_connections);
        tokio::spawn(async move {
            while let Ok((mut socket, _)) = backend.accept().await {
                count.fetch_add(1, Ordering::Relaxed);
                socket.set_nodelay(true).expect("a TCP socket");
                let (mut near, far) = link.connect();
                accept(far);
                tokio::spawn(async move { copy_bidirectional(&mut socket, &mut near).await });
            }
        });

        // The proxy inherits its listener as standard input, so no other test can take the port.
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
        listener.set_nonblocking(true).expect("a socket");
        let address = listener.local_addr().expect("it is bound");
        let folder = TempDir::new().expect("a folder");
        let file = folder.path().join("proxy.conf");
        let mut command = Command::new(kind.program().expect("it is installed"));
        let configuration = if kind == Kind::Nginx {
            command.env("NGINX", "0;").args(["-e", "stderr", "-p"]);
            command.arg(folder.path()).arg("-c");
            nginx_file(&replace(
                &block,
                "listen 4000",
                &format!("listen {address}"),
            ))
        } else {
            command.args(["-db", "-f"]);
            replace(&block, "bind :4000", "bind fd@0")
        };
        fs::write(&file, configuration).expect("it is writable");
        let process = command.arg(file).stdin(OwnedFd::from(listener)).spawn();
        let running = Self {
            address,
            front: Link::new(),
            back,
            kind,
            backend_connections,
            process: process.expect("it starts"),
            _folder: folder,
        };
        tests::soon("the proxy's start", running.until_started()).await;
        running
    }

    /// Waits until the proxy closes an empty connection. Its start would otherwise count against
    /// the client's connect timeout.
    async fn until_started(&self) {
        let mut socket = TcpStream::connect(self.address).await.expect("it listens");
        socket.shutdown().await.expect("it is open");
        // A reset is an answer too.
        let _ = socket.read_to_end(&mut Vec::new()).await;
        self.backend_connections.store(0, Ordering::Relaxed);
    }

    /// Returns a builder whose only node is the proxy.
    pub(super) fn client(&self) -> ManagerBuilder {
        let address = self.address;
        client(self.front.clone(), move |mut far| {
            tokio::spawn(async move {
                let mut socket = TcpStream::connect(address).await?;
                socket.set_nodelay(true)?;
                copy_bidirectional(&mut far, &mut socket).await
            });
        })
    }

    pub(super) fn backend_connections(&self) -> usize {
        self.backend_connections.load(Ordering::Relaxed)
    }

    fn pid(&self) -> Pid {
        Pid::from_raw(self.process.id().try_into().expect("a process id"))
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!("the proxy is {:?}", self.kind);
        }
        // SIGKILL would leave the worker of nginx behind.
        let _ = kill(self.pid(), Signal::SIGTERM);
        let _ = self.process.wait();
    }
}

fn replace(block: &str, from: &str, to: &str) -> String {
    assert!(block.contains(from), "no {from:?} in {block}");
    block.replace(from, to)
}

/// Completes a `server` block. nginx then stays in the foreground, and writes only to its own
/// folder.
fn nginx_file(server: &str) -> String {
    let paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let paths = paths
        .map(|name| format!("{name}_temp_path {name};"))
        .concat();
    format!(
        "daemon off; pid nginx.pid; error_log stderr;
        events {{ worker_connections 1024; }}
        http {{ access_log off; {paths} {server} }}"
    )
}
