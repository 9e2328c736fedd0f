//! Two versions of an application's types.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

openraft::declare_raft_types!(pub(crate) Types: D = Command, R = Response, Node = Site);
openraft::declare_raft_types!(pub(crate) OldTypes: D = OldCommand, R = Response, Node = Site);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Site {
    pub(crate) endpoint: String,
}

impl gorums_openraft::Address for Site {
    fn address(&self) -> Option<String> {
        Some(self.endpoint.clone())
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Command {
    Deposit {
        account: Account,
        amount: u64,
    },
    Text(String),
    Bytes(Vec<u8>),
    Patch(Option<Option<u8>>),
    Tagged(Tagged),
    Untagged(Untagged),
    Sparse {
        #[serde(default, skip_serializing_if = "Option::is_none")]
        limit: Option<u8>,
        count: u8,
    },
    Json(serde_json::Value),
    Flat(Flat),
    TupleKeys(BTreeMap<(u8, u8), u8>),
    /// Takes this many seconds to apply.
    Slow(u64),
    /// Responds with a JSON string of this length.
    Query(usize),
    /// Responds with a [`Flat`].
    QueryFlat,
    /// Responds with `Some(None)`.
    QueryPatch,
    FlatPatch(FlatPatch),
    Unordered(HashMap<u8, HashSet<String>>),
    Numbers(f64, i128),
    Owned {
        #[serde(skip_deserializing)]
        id: u64,
        #[serde(skip_deserializing)]
        name: String,
    },
}

impl Command {
    pub(crate) fn deposit(amount: u64) -> Self {
        let account = Account::default();
        Self::Deposit { account, amount }
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Account {
    #[serde(default)]
    pub(crate) note: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "kind")]
pub(crate) enum Tagged {
    Join { address: SocketAddr },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Untagged {
    Name(String),
    Number(u8),
    /// A small value decodes as a `Number`.
    Large(u64),
    User(UserId),
    Wide {
        x: u8,
        y: u8,
    },
    Tall {
        x: u8,
        y: u8,
        z: u8,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct UserId(pub(crate) u8);

/// A type that postcard cannot encode.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct FlatPatch {
    #[serde(flatten)]
    pub(crate) account: Account,
    pub(crate) limits: Vec<Option<serde_json::Value>>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Flat {
    #[serde(flatten)]
    account: Account,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Response {
    Done,
    Json(serde_json::Value),
    Flat(Flat),
    Patch(Option<Option<u8>>),
}

/// The first version of [`Command`], whose account has no note.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum OldCommand {
    Deposit { account: OldAccount, amount: u64 },
    Text(String),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct OldAccount {}

impl From<OldCommand> for Command {
    fn from(command: OldCommand) -> Self {
        match command {
            OldCommand::Deposit { amount, .. } => Self::deposit(amount),
            OldCommand::Text(text) => Self::Text(text),
        }
    }
}

impl From<Command> for OldCommand {
    fn from(command: Command) -> Self {
        let account = OldAccount {};
        match command {
            Command::Deposit { amount, .. } => Self::Deposit { account, amount },
            Command::Text(text) => Self::Text(text),
            _ => panic!("the old version has no {command}"),
        }
    }
}

/// The state machine's record of the command.
impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => f.write_str(text),
            _ => write!(f, "{self:?}"),
        }
    }
}

impl fmt::Display for OldCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}
