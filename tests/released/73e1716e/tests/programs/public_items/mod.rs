//! The new public items. That it compiles is the test.

mod gorums_faults;
mod gorums_runtime;
mod gorums_store;

const _: fn(gorums_build::Builder, bool) -> gorums_build::Builder = gorums_build::Builder::merge_descriptor_sets;
const _: &str = protoc_gen_gorums_rs::GORUMS_LIMITS_PROTO;

// `public-items` omits the auto traits that depend on a type parameter.
const _: fn(::gorums_runtime::calls::EachQuorumCall<u8>) -> Box<dyn Send> = |call| Box::new(call);
const _: fn(::gorums_runtime::calls::EachQuorumCall<u8>) -> Box<dyn Send> = |call| Box::new(call.into_future());
