//! Systems of peers.

mod access;
mod clients;
mod deployment;
mod durable;
mod given_ids;
mod identity;
mod itself;
mod membership;
mod misdirected;
mod multicast;
mod nested;
mod private_text;
mod refusals;
mod settings;
mod simulated_client;
mod status;
mod stop;
mod tls;
