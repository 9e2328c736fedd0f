//! The options of one member.

use std::path::PathBuf;

/// The options of one member. Each field has the flag of `serve` with the same name.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct MemberOptions {
    /// The member's id, which must be among the [peers](crate::Settings::peers).
    pub id: u32,
    /// The directory of the member's file, `ID.redb`. If it is missing, the member creates it so
    /// that only its user can enter it.
    pub dir: PathBuf,
    /// The address on which to listen, instead of the member's address among the peers.
    pub listen: Option<String>,
    /// Whether to serve other hosts without TLS. Every caller can then read, write and change the
    /// members.
    pub insecure: bool,
    /// The address on which to serve gRPC health checks without TLS. They report the member's
    /// [readiness](crate#readiness).
    pub health: Option<String>,
    /// Whether to replace the cluster's name in the file.
    pub rename_cluster: bool,
    /// Whether a file that has served starts without waiting for another member. **This can serve
    /// an outdated file**; see [`gorums_store::Store::start_alone`].
    pub start_alone: bool,
    /// Whether a new file without views starts without waiting for the other members. **This can
    /// lose writes**; see [`gorums_store::Store::found_alone`].
    pub found_alone: bool,
    /// Whether a new file without views starts although others remember its id. **This can lose
    /// writes**; see [`gorums_store::Store::declare_new`].
    pub new: bool,
}

impl MemberOptions {
    /// Creates the options of member `id`, which keeps its file in `dir`.
    pub fn new(id: u32, dir: impl Into<PathBuf>) -> Self {
        Self {
            id,
            dir: dir.into(),
            listen: None,
            insecure: false,
            health: None,
            rename_cluster: false,
            start_alone: false,
            found_alone: false,
            new: false,
        }
    }

    pub(super) fn file(&self) -> PathBuf {
        self.dir.join(format!("{}.redb", self.id))
    }
}
