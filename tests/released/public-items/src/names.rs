//! Resolves the public paths of items.

use std::collections::HashMap;

use serde_json::Value;

/// The public paths of external items. Rustdoc records only where they are defined.
const ELSEWHERE: &[(&str, &str)] = &[
    (
        "alloc::collections::btree::map::BTreeMap",
        "std::collections::BTreeMap",
    ),
    (
        "alloc::collections::btree::set::BTreeSet",
        "std::collections::BTreeSet",
    ),
    ("core::ops::deref::Deref", "std::ops::Deref"),
    (
        "core::panic::unwind_safe::RefUnwindSafe",
        "std::panic::RefUnwindSafe",
    ),
    (
        "core::panic::unwind_safe::UnwindSafe",
        "std::panic::UnwindSafe",
    ),
    ("core::slice::iter::Iter", "std::slice::Iter"),
    ("core::cmp::PartialEq", "PartialEq"),
    ("core::future::future::Future", "std::future::Future"),
    (
        "core::future::into_future::IntoFuture",
        "std::future::IntoFuture",
    ),
    ("core::iter::traits::collect::Extend", "Extend"),
    ("core::iter::traits::collect::FromIterator", "FromIterator"),
    ("core::iter::traits::collect::IntoIterator", "IntoIterator"),
    (
        "core::iter::traits::double_ended::DoubleEndedIterator",
        "DoubleEndedIterator",
    ),
    (
        "core::iter::traits::exact_size::ExactSizeIterator",
        "ExactSizeIterator",
    ),
    ("core::iter::traits::iterator::Iterator", "Iterator"),
    ("core::net::ip_addr::IpAddr", "std::net::IpAddr"),
    ("core::net::socket_addr::SocketAddr", "std::net::SocketAddr"),
    ("core::ops::async_function::AsyncFn", "AsyncFn"),
    ("core::ops::async_function::AsyncFnMut", "AsyncFnMut"),
    ("core::ops::async_function::AsyncFnOnce", "AsyncFnOnce"),
    ("core::ops::drop::Drop", "Drop"),
    ("core::ops::function::Fn", "Fn"),
    ("core::ops::function::FnMut", "FnMut"),
    ("core::ops::function::FnOnce", "FnOnce"),
    ("core::ops::arith::Add", "std::ops::Add"),
    ("core::ops::bit::BitAnd", "std::ops::BitAnd"),
    ("core::ops::bit::BitOr", "std::ops::BitOr"),
    ("core::ops::arith::Mul", "std::ops::Mul"),
    ("core::str::traits::FromStr", "std::str::FromStr"),
    ("std::io::error::Error", "std::io::Error"),
    ("std::io::error::Result", "std::io::Result"),
    ("alloc::borrow::ToOwned", "ToOwned"),
    (
        "prost::message::Message",
        "::gorums_runtime::prost::Message",
    ),
    (
        "prost::error::DecodeError",
        "::gorums_runtime::prost::DecodeError",
    ),
    (
        "tonic::codec::compression::CompressionEncoding",
        "::gorums_runtime::tonic::codec::CompressionEncoding",
    ),
    (
        "tonic::codec::decode::Streaming",
        "::gorums_runtime::tonic::Streaming",
    ),
    (
        "tonic::metadata::map::MetadataMap",
        "::gorums_runtime::tonic::metadata::MetadataMap",
    ),
    (
        "tonic::server::NamedService",
        "::gorums_runtime::tonic::server::NamedService",
    ),
    (
        "tonic::service::router::Routes",
        "::gorums_runtime::tonic::service::Routes",
    ),
    ("tonic::status::Code", "::gorums_runtime::tonic::Code"),
    ("tonic::status::Status", "::gorums_runtime::tonic::Status"),
    (
        "tonic::transport::channel::endpoint::Endpoint",
        "::gorums_runtime::tonic::transport::Endpoint",
    ),
    (
        "tonic::transport::error::Error",
        "::gorums_runtime::tonic::transport::Error",
    ),
    (
        "tonic::transport::server::Server",
        "::gorums_runtime::tonic::transport::Server",
    ),
    (
        "tonic::transport::server::conn::Connected",
        "::gorums_runtime::tonic::transport::server::Connected",
    ),
    (
        "tonic::transport::tls::Certificate",
        "::gorums_runtime::tonic::transport::Certificate",
    ),
    (
        "tonic::transport::tls::Identity",
        "::gorums_runtime::tonic::transport::Identity",
    ),
    ("core::ops::range::Range", "std::ops::Range"),
    ("fastrand::Rng", "::gorums_faults::Rng"),
    (
        "gorums_runtime::manager::error::ManagerError",
        "::gorums_runtime::errors::ManagerError",
    ),
    (
        "gorums_runtime::server::servable::Servable",
        "::gorums_runtime::server::Servable",
    ),
    (
        "gorums_runtime::system::error::SystemError",
        "::gorums_runtime::errors::SystemError",
    ),
    (
        "gorums_runtime::testing::systems::Systems",
        "::gorums_runtime::testing::Systems",
    ),
    ("futures_core::stream::Stream", "::futures::Stream"),
    (
        "futures_core::future::BoxFuture",
        "::futures::future::BoxFuture",
    ),
];

/// The public paths of a crate's items.
pub(crate) struct Names<'a> {
    json: &'a Value,
    own: HashMap<u64, String>,
}

impl<'a> Names<'a> {
    pub(crate) fn new(json: &'a Value) -> Self {
        let mut names = Self {
            json,
            own: HashMap::new(),
        };
        let root = names.item(&json["root"]);
        let name = root["name"].as_str().unwrap_or_default();
        names.add(root, &format!("::{name}"), &mut Vec::new());
        names
    }

    /// Adds the items of a module, shortest paths first.
    fn add(&mut self, module: &'a Value, path: &str, inside: &mut Vec<u64>) {
        let mut modules = Vec::new();
        for id in module["inner"]["module"]["items"]
            .as_array()
            .into_iter()
            .flatten()
        {
            let item = self.item(id);
            let import = &item["inner"]["use"];
            let (id, name) = match import {
                Value::Null => (id, &item["name"]),
                _ => (&import["id"], &import["name"]),
            };
            let (Some(id), Some(name)) = (id.as_u64(), name.as_str()) else {
                continue;
            };
            // The guide exists only for rustdoc.
            if item["visibility"] != "public" && import.is_null() || name == "guide" {
                continue;
            }
            let path = format!("{path}::{name}");
            let target = self.item(&Value::from(id));
            if target["inner"]["module"].is_object() && !inside.contains(&id) {
                modules.push((id, target, path.clone()));
            }
            self.own.entry(id).or_insert(path);
        }
        for (id, module, path) in modules {
            inside.push(id);
            self.add(module, &path, inside);
            inside.pop();
        }
    }

    /// Returns the item, or null if it is external or hidden.
    pub(crate) fn item(&self, id: &Value) -> &'a Value {
        &self.json["index"][id.to_string()]
    }

    /// Returns the items that have a public path, sorted by path.
    pub(crate) fn public(&self) -> Vec<(&str, &'a Value)> {
        let items = self.own.iter();
        let mut items: Vec<_> = items
            .map(|(id, path)| (path.as_str(), self.item(&Value::from(*id))))
            .collect();
        items.sort_by_key(|(path, _)| *path);
        items
    }

    /// Returns the path of an item from any crate, if known.
    pub(crate) fn path(&self, id: &Value) -> Option<String> {
        if let Some(path) = self.own.get(&id.as_u64()?) {
            return Some(path.clone());
        }
        let parts = self.json["paths"][id.to_string()]["path"].as_array()?;
        let parts: Vec<_> = parts.iter().filter_map(Value::as_str).collect();
        let path = parts.join("::");
        if let Some((_, public)) = ELSEWHERE.iter().find(|(defined, _)| *defined == path) {
            return Some((*public).to_owned());
        }
        match parts[0] {
            "core" | "alloc" | "std" => Some(format!("std{}", &path[parts[0].len()..])),
            // This crate exports all items from its root.
            "gorums_quorum" => Some(format!("::gorums_quorum::{}", parts.last()?)),
            // Only from another crate: in the runtime itself, an item without a path is hidden.
            "gorums_runtime" if self.json["paths"][id.to_string()]["crate_id"] != 0 => {
                Some(format!("::gorums_runtime::{}", parts.last()?))
            }
            "tonic" | "prost" => Some(format!("::gorums_runtime::{path}")),
            _ => None,
        }
    }
}
