//! The hook with which this repository's simulation delays tasks. It exists only with the
//! `_simulation` feature.

#[cfg(feature = "_simulation")]
pub use hook::{Gate, delayable, set_gates};

/// Marks a task that the simulation may delay.
#[cfg(not(feature = "_simulation"))]
#[inline]
pub(crate) fn delayable<F>(task: F) -> F {
    task
}

#[cfg(feature = "_simulation")]
mod hook {
    use std::any::type_name;
    use std::cell::RefCell;
    use std::pin::Pin;
    use std::task::{Context, Poll, ready};

    use pin_project_lite::pin_project;

    /// A check before each poll of a task. The task waits while it returns `Pending`.
    pub type Gate = Box<dyn FnMut(&mut Context<'_>) -> Poll<()> + Send>;

    type NewGate = Box<dyn Fn(&'static str) -> Gate>;

    thread_local! {
        static NEW_GATE: RefCell<Option<NewGate>> = const { RefCell::new(None) };
    }

    /// Gives a gate to each task that this thread spawns from now on. `new_gate` gets the name of
    /// the task's type.
    pub fn set_gates(new_gate: impl Fn(&'static str) -> Gate + 'static) {
        NEW_GATE.set(Some(Box::new(new_gate)));
    }

    /// Marks a task that the simulation may delay.
    pub fn delayable<F: Future>(task: F) -> impl Future<Output = F::Output> {
        // The thread-local may already be destroyed during thread exit.
        let gate = NEW_GATE.try_with(|cell| {
            cell.borrow()
                .as_ref()
                .map(|new_gate| new_gate(type_name::<F>()))
        });
        Gated {
            gate: gate.ok().flatten(),
            task,
        }
    }

    pin_project! {
        struct Gated<F> {
            gate: Option<Gate>,
            #[pin]
            task: F,
        }
    }

    impl<F: Future> Future for Gated<F> {
        type Output = F::Output;

        fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
            let this = self.project();
            if let Some(gate) = this.gate {
                ready!(gate(cx));
            }
            this.task.poll(cx)
        }
    }
}
