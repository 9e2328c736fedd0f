//! Checks that no event of the runtime can end a task by a subscriber's panic.

use crate::sources;

#[test]
fn runtime_emits_events_only_through_its_own_macro() {
    for (path, source) in sources() {
        for name in ["event", "trace", "debug", "info", "warn", "error"] {
            let invocation = format!("{name}!(");
            // Other macros have names that end in these.
            let is_whole = |(start, _)| !source[..start].ends_with('_');
            let is_used = source.match_indices(&invocation).any(is_whole);
            assert!(!is_used, "{path} uses {name}! instead of emit!");
        }
    }
}
