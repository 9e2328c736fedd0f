//! Statements about a replica's state, which the `gorums-faults` simulator checks and shows.
//!
//! Clients rarely see that two replicas have diverged, and then only much later. A replica that
//! states what all replicas must [`agree`] on reveals the divergence when it happens:
//!
//! ```
//! use gorums_runtime::facts;
//!
//! fn become_leader(id: u32, term: u64) {
//!     facts::note(format_args!("leader of term {term}"));
//!     facts::agree("leader", term, id);
//! }
//!
//! fn apply(index: u64, command: &str) {
//!     facts::agree("log", index, command);
//! }
//! ```
//!
//! Leave these calls in production code. Outside a simulation, each reads only thread-local flags
//! and formats nothing. The arguments are still evaluated, so pass references, or guard an
//! expensive one with [`are_checked`].

use std::cell::{Cell, RefCell};
use std::fmt::{Debug, Display};
use std::panic::Location;

thread_local! {
    static ARE_CHECKED: Cell<bool> = const { Cell::new(false) };
    static STATEMENTS: RefCell<Vec<Statement>> = const { RefCell::new(Vec::new()) };
    static ON_UNCHECKED: Cell<Option<fn(&Location<'_>)>> = const { Cell::new(None) };
}

/// States that the fact `name` has this `value` for `key`, everywhere and forever.
///
/// A simulation fails if any replica or client states another value, even after a restart. So state
/// only what a crash cannot undo, such as a committed entry. If a system has several independent
/// groups, include the group in the key.
///
/// Keys and values are compared by their `Debug` output. That of a `HashMap` or `HashSet` has a
/// random order, so use a `BTreeMap` or `BTreeSet`.
#[inline]
#[track_caller]
pub fn agree(name: &'static str, key: impl Debug, value: impl Debug) {
    if are_checked() {
        let key = format!("{key:?}");
        let value = format!("{value:?}");
        push(Statement::Fact { name, key, value });
    }
}

/// Reports a notable event, such as an election.
///
/// A simulation shows notes in its reports, and aims faults at the moments just after them.
/// Frequent notes dilute both.
#[inline]
pub fn note(text: impl Display) {
    if ARE_CHECKED.get() {
        push(Statement::Note(text.to_string()));
    }
}

/// Returns whether the calling code runs in a simulation that checks facts.
#[inline]
#[must_use]
#[track_caller]
pub fn are_checked() -> bool {
    if let Some(report) = ON_UNCHECKED.get() {
        report(Location::caller());
    }
    ARE_CHECKED.get()
}

#[cold]
fn push(statement: Statement) {
    STATEMENTS.with_borrow_mut(|statements| statements.push(statement));
}

/// A call of [`agree`] or [`note`].
#[doc(hidden)]
#[derive(Debug, PartialEq, Eq)]
pub enum Statement {
    Fact {
        name: &'static str,
        key: String,
        value: String,
    },
    Note(String),
}

/// Calls `run`, and returns the statements that it makes on this thread. For `gorums-faults`.
#[doc(hidden)]
pub fn collect<T>(run: impl FnOnce() -> T) -> (T, Vec<Statement>) {
    /// Restores the previous state, even if `run` panics.
    struct Outer {
        are_checked: bool,
        statements: Vec<Statement>,
    }

    impl Drop for Outer {
        fn drop(&mut self) {
            ARE_CHECKED.set(self.are_checked);
            STATEMENTS.set(std::mem::take(&mut self.statements));
        }
    }

    let _outer = Outer {
        are_checked: ARE_CHECKED.replace(true),
        statements: STATEMENTS.take(),
    };
    let output = run();
    (output, STATEMENTS.take())
}

/// Makes this thread pass the location of each fact, or of its guard, to `report`. For the threads
/// whose statements `gorums-faults` cannot collect.
#[doc(hidden)]
pub fn on_unchecked(report: fn(&Location<'_>)) {
    ON_UNCHECKED.set(Some(report));
}

#[cfg(test)]
mod tests {
    use std::fmt;

    use super::*;

    #[test]
    fn statements_are_formatted_only_while_they_are_collected() {
        let unformattable = fmt_panics();
        agree("log", &unformattable, &unformattable);
        let ((), statements) = collect(|| {
            agree("log", 7, "put");
            note(format_args!("term {}", 3));
        });
        note(format_args!("{unformattable:?}"));

        let fact = Statement::Fact {
            name: "log",
            key: "7".to_owned(),
            value: "\"put\"".to_owned(),
        };
        let note = Statement::Note("term 3".to_owned());
        assert_eq!(statements, [fact, note]);
    }

    fn fmt_panics() -> impl Debug {
        struct Unformattable;
        impl Debug for Unformattable {
            fn fmt(&self, _: &mut fmt::Formatter<'_>) -> fmt::Result {
                panic!("formatted outside a simulation")
            }
        }
        Unformattable
    }
}
