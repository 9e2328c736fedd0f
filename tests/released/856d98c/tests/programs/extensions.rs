//! A program's own methods on generated types.

use crate::ledger::ledger_gorums::{LedgerConfiguration, LedgerNode};

impl LedgerNode {
    fn read() -> &'static str {
        "own"
    }
}

impl LedgerConfiguration {
    fn each() -> &'static str {
        "own"
    }
}

#[test]
fn generated_methods_do_not_clash_with_them() {
    assert_eq!([LedgerNode::read(), LedgerConfiguration::each()], ["own"; 2]);
}
