//! Puts the services that are no replicas behind a member's gate.

use std::mem;

use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use tonic::service::Routes;

use crate::server::peer::Gate;

/// Makes the requests of the services in `routes` pass `gate`. There must be a service.
pub(super) fn put_behind(gate: Gate, routes: &mut Routes) {
    let router = routes.axum_router_mut();
    *router = mem::take(router).route_layer(from_fn_with_state(gate, pass));
}

async fn pass(State(gate): State<Gate>, request: Request, service: Next) -> Response {
    let name = request.uri().path().split('/').nth(1).unwrap_or_default();
    match gate.pass(name).await {
        Ok(()) => service.run(request).await,
        Err(status) => status.into_http(),
    }
}
