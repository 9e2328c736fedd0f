//! The new public items, for any types that meet the released bounds. That it compiles is the test.

use gorums_runtime::Context;
use gorums_runtime::interceptors::{ClientCall, ServerInterceptor};
use gorums_runtime::tonic::Status;

fn server_interceptor<I: ServerInterceptor>() {
    let _: fn(&I, &Context) -> Result<(), Status> = I::admit_client;
}

fn client_call<'a>() {
    let _: fn(&ClientCall<'a>) -> bool = ClientCall::is_reverse;
}

#[cfg(unix)]
fn process() {
    use gorums_faults::processes::Process;

    let _: fn(&mut Process) -> Option<std::process::ExitStatus> = Process::unexpected_exit;
}
