//! The scenarios: their links, their load and the quantity that each measures.

mod failures;
mod healthy;
mod overload;
mod plan;
mod traffic;
mod transfers;

pub(super) use overload::OFFERED_LOADS;

use crate::args::links::Scenario;
use plan::Plan;

pub(super) fn plan(scenario: Scenario) -> Plan {
    match scenario {
        Scenario::Bandwidth => transfers::bandwidth(),
        Scenario::Callers => transfers::callers(),
        Scenario::Mixed => transfers::mixed(),
        Scenario::Narrow => transfers::narrow(),
        Scenario::Lagging => failures::lagging(),
        Scenario::Restart => failures::restart(),
        Scenario::Overload => overload::overload(),
        Scenario::Recovery => overload::recovery(),
        Scenario::Healthy => healthy::healthy(),
        Scenario::Load => overload::load(),
    }
}
