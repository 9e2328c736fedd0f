//! Panic detection. tokio and the server catch panics in tasks and handlers, so only a panic hook
//! sees them all.

use std::any::Any;
use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe, PanicHookInfo};
use std::sync::{Arc, Mutex, Weak};
use std::{ptr, thread};

use crate::sync::lock;
use crate::{seeds, unchecked};

thread_local! {
    static IS_CAPTURING: Cell<bool> = const { Cell::new(false) };
    /// Whether [`contain`] has caught the first panic.
    static IS_CONTAINED: Cell<bool> = const { Cell::new(false) };
    static FIRST_PANIC: Cell<Option<String>> = const { Cell::new(None) };
    /// The latest panic outside [`capture`].
    static UNCAPTURED: Cell<Option<String>> = const { Cell::new(None) };
}

type Hook = Box<dyn Fn(&PanicHookInfo<'_>) + Send + Sync>;

/// The hook that was installed last.
static INSTALLED: Mutex<Option<Installed>> = Mutex::new(None);

/// The identity of a hook.
struct Installed {
    address: usize,
    /// Dropped with the hook, whose address can then be reused.
    token: Weak<()>,
}

impl Installed {
    fn is(&self, hook: &Hook) -> bool {
        self.token.strong_count() > 0 && self.address == address(hook)
    }
}

fn address(hook: &Hook) -> usize {
    ptr::from_ref(&**hook).addr()
}

/// A panic in a simulated process.
#[derive(Debug, thiserror::Error)]
#[error("{process} panicked: {message}")]
pub(crate) struct Panicked {
    process: String,
    message: String,
    /// Whether [`contain`] has caught it.
    pub(crate) is_contained: bool,
}

/// Runs code of `process`, and fails with the first panic in it, even if that panic is caught.
///
/// Call [`ensure_hook`] first.
pub(crate) fn capture<T>(process: impl ToString, run: impl FnOnce() -> T) -> Result<T, Panicked> {
    let was_capturing = IS_CAPTURING.replace(true);
    let result = panic::catch_unwind(AssertUnwindSafe(run));
    IS_CAPTURING.set(was_capturing);

    let message = match (FIRST_PANIC.take(), result) {
        (None, Ok(output)) => return Ok(output),
        (None, Err(payload)) => message(&*payload).to_owned(),
        (Some(message), _) => message,
    };
    Err(Panicked {
        process: process.to_string(),
        message,
        is_contained: IS_CONTAINED.take(),
    })
}

/// Calls `run`, and also returns the last panic that was caught in it outside [`capture`].
///
/// It sees only the panics after [`ensure_hook`].
pub(crate) fn observe<T>(run: impl FnOnce() -> T) -> (T, Option<String>) {
    UNCAPTURED.set(None);
    let output = run();
    (output, UNCAPTURED.take())
}

/// Runs a destructor without unwinding. The enclosing [`capture`] still fails if it panics.
pub(crate) fn contain(destructor: impl FnOnce()) {
    let earlier = FIRST_PANIC.take();
    let payload = panic::catch_unwind(AssertUnwindSafe(destructor)).err();

    // `resume_unwind` bypasses the hook.
    let unseen = payload
        .filter(|_| IS_CAPTURING.get())
        .map(|payload| message(&*payload).to_owned());
    let own = FIRST_PANIC.take().or(unseen);

    if earlier.is_none() {
        IS_CONTAINED.set(own.is_some());
    }
    FIRST_PANIC.set(earlier.or(own));
}

/// Runs `run`, and hides any panic in it from the enclosing [`capture`].
pub(crate) fn ignore(run: impl FnOnce()) {
    let earlier = FIRST_PANIC.take();
    let was_contained = IS_CONTAINED.take();

    let _ = capture("", run);

    FIRST_PANIC.set(earlier);
    IS_CONTAINED.set(was_contained);
}

/// Installs the hook that [`capture`] needs, unless it is the current one. A test may replace it at
/// any time.
///
/// Inspecting the hook removes it for an instant. A lock against other threads' steps would close
/// that gap, but then one run that hangs would block the others, and their seeds would be blamed.
pub(crate) fn ensure_hook() {
    if thread::panicking() {
        return;
    }

    let is_single = seeds::is_single();
    let mut installed = lock(&INSTALLED);
    let mut hook = panic::take_hook();
    let is_current = installed.as_ref().is_some_and(|last| last.is(&hook));
    if !is_current {
        // Shrinking repeats a panic many times, so the default hook prints it only for a single
        // seed, where a backtrace is useful. A hook that a test has installed since expects every
        // panic.
        let forwards = is_single || installed.is_some();
        let token = Arc::new(());
        let weak = Arc::downgrade(&token);
        hook = wrap(hook, forwards, token);
        *installed = Some(Installed {
            address: address(&hook),
            token: weak,
        });
    }
    panic::set_hook(hook);
}

fn wrap(previous: Hook, forwards: bool, token: Arc<()>) -> Hook {
    Box::new(move |info| {
        // Moves the token into the hook, so that they are dropped together.
        let _owned = &token;

        let location = info.location().map(|location| format!(" ({location})"));
        let location = location.unwrap_or_default();
        let text = message(info.payload()).to_owned() + &location;
        if IS_CAPTURING.get() {
            FIRST_PANIC.set(FIRST_PANIC.take().or(Some(text)));
        } else {
            unchecked::warn_of_panic(&location, &text);
            // The thread's locals may have been destroyed.
            let _ = UNCAPTURED.try_with(|latest| latest.set(Some(text)));
        }

        if forwards || !IS_CAPTURING.get() {
            previous(info);
        }
    })
}

fn message(payload: &(dyn Any + Send)) -> &str {
    if let Some(text) = payload.downcast_ref::<String>() {
        text
    } else if let Some(text) = payload.downcast_ref::<&str>() {
        text
    } else {
        "no message"
    }
}
