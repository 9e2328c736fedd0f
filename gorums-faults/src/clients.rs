//! The clients of the system under test, and the properties that their history must have.

use std::fmt::{self, Debug, Formatter};
use std::time::Duration;

use fastrand::Rng;
use futures::FutureExt;
use gorums_runtime::Manager;
use gorums_runtime::errors::ManagerError;

use crate::history::History;
use crate::linearizability::{CheckError, settle_and_check};
use crate::models::Model;
use crate::seeds::Failure;
use crate::trace::{Formats, Level, Trace};
use crate::unchecked;
use crate::workload::{Environment, KindCheck, Recovery, Workload, kind_of};

pub(crate) const DEFAULT_PAUSE: Duration = Duration::from_millis(20);

/// A client of the system under test.
pub trait Client {
    /// A request to the system, such as a read or a write.
    type Operation: Clone + Debug + 'static;
    /// The result of an operation.
    type Outcome: Clone + Debug + 'static;

    /// Chooses the next operation. `number` is unique and increasing within a run, so it makes a
    /// good value to write.
    fn next(&mut self, number: u64, rng: &mut Rng) -> Self::Operation;

    /// Performs an operation. Returns `None` if the operation is *lost*: it may or may not take
    /// effect, as after a timeout. An operation that is in flight when the faults heal is
    /// cancelled, and also counts as lost. So is one that blocks its client while
    /// [progress](crate#progress) is checked, if its kind is exempt or has already returned.
    fn perform(
        &mut self,
        operation: &Self::Operation,
    ) -> impl Future<Output = Option<Self::Outcome>>;

    /// Returns the operations that must succeed after all faults have healed. Each is retried until
    /// it returns. Reading every key here reveals lost writes.
    ///
    /// If there are none, which is the default, three operations from [`next`](Self::next) must
    /// return instead.
    ///
    /// A simulation that [tolerates](crate::Simulation::tolerates) failures calls this once more
    /// before that, while some replicas are still down.
    fn last(&mut self) -> Vec<Self::Operation> {
        Vec::new()
    }
}

pub(crate) type HistoryOf<C> = History<<C as Client>::Operation, <C as Client>::Outcome>;
type CheckModel<C> = dyn Fn(&HistoryOf<C>, &[Duration]) -> Result<(), CheckError>;
type Invariant<C> = dyn Fn(&HistoryOf<C>) -> Result<(), Failure>;
type Show<C> = dyn Fn(&<C as Client>::Operation, Option<&<C as Client>::Outcome>) -> String;
type ShowKey<C> = dyn Fn(&<C as Client>::Operation) -> String;
type Kind<C> = dyn Fn(&<C as Client>::Operation) -> Option<String>;

/// A group of concurrent clients, with the models and invariants that their history must satisfy.
pub struct Clients<C: Client> {
    pub(crate) count: u32,
    pub(crate) make_client: Box<dyn Fn(Manager) -> C>,
    pub(crate) max_pause: Option<Duration>,
    pub(crate) checks_recovery: bool,
    pub(crate) models: Vec<Box<CheckModel<C>>>,
    pub(crate) invariants: Vec<Box<Invariant<C>>>,
    show: Box<Show<C>>,
    /// Formats an operation's key as a suffix for `show`.
    show_key: Box<ShowKey<C>>,
    kind: Option<Box<Kind<C>>>,
}

impl<C: Client> Clients<C> {
    /// Describes `number` clients, which `client` creates from a manager of all replicas. Each
    /// client performs one operation at a time.
    pub fn new(number: u32, client: impl Fn(Manager) -> C + 'static) -> Self {
        Self {
            count: number,
            make_client: Box::new(client),
            max_pause: None,
            checks_recovery: true,
            models: Vec::new(),
            invariants: Vec::new(),
            show: Box::new(|operation, outcome| match outcome {
                Some(outcome) => format!("{operation:?} = {outcome:?}"),
                None => format!("{operation:?}"),
            }),
            show_key: Box::new(|_| String::new()),
            kind: None,
        }
    }

    /// Sets the max pause before each operation. After many lost operations in a row, a client
    /// pauses up to four times as long.
    ///
    /// By default, a [`Simulation`](crate::Simulation) varies the pauses from seed to seed, and
    /// [`run`](Self::run) uses 20 ms.
    #[must_use]
    pub fn pause(mut self, longest: Duration) -> Self {
        self.max_pause = Some(longest);
        self
    }

    /// Requires the history to be [linearizable](crate::linearizability) with respect to `model`.
    #[must_use]
    pub fn model<M>(mut self, model: M) -> Self
    where
        M: Model<Operation = C::Operation, Outcome = C::Outcome> + Clone + 'static,
    {
        let formatter = model.clone();
        self.show = Box::new(move |operation, outcome| formatter.show(operation, outcome));

        let keys = model.clone();
        self.show_key = Box::new(move |operation| {
            let key = format!("{:?}", keys.key(operation));
            if key == "()" {
                String::new()
            } else {
                format!(" on key {key}")
            }
        });

        self.models.push(Box::new(move |history, times| {
            settle_and_check(history, &model, times)
        }));
        self
    }

    /// Adds an invariant that is checked each time an operation returns. It can also inspect state
    /// that the replicas share with the test.
    #[must_use]
    pub fn invariant<E: Into<Failure>>(
        mut self,
        invariant: impl Fn(&HistoryOf<C>) -> Result<(), E> + 'static,
    ) -> Self {
        self.invariants.push(Box::new(move |history| {
            invariant(history).map_err(Into::into)
        }));
        self
    }

    /// Names the kind of each operation, and requires every kind to [make progress](crate#progress)
    /// after the faults. Return `None` for an operation that may fail forever, such as acquiring a
    /// lock whose holder is unknown.
    ///
    /// By default, an operation's kind consists of the first type and variant names in its `Debug`
    /// output.
    ///
    /// That can miss a variant after a long list or joined to long data, and can take short
    /// unquoted data for a name. The output is cut off with an error, so a `Debug` implementation
    /// must not unwrap it while it holds a lock.
    ///
    /// An operation counts as progress if `perform` returns `Some`, even with an error in it. A
    /// kind fails the check only after ten losses, or if its attempts have taken half of the
    /// recovery time, so a rarely drawn kind can escape it. The summary names such kinds. If a test
    /// calls neither this method nor `tolerates`, the check takes at most 100 s, and a stalled kind
    /// or a panic in it causes only a warning.
    #[must_use]
    pub fn kinds(mut self, kind: impl Fn(&C::Operation) -> Option<&'static str> + 'static) -> Self {
        self.kind = Some(Box::new(move |operation| {
            kind(operation).map(str::to_owned)
        }));
        self
    }

    /// Ends a run as soon as the faults heal, without the [last](Client::last) operations. Use this
    /// for a protocol that may block forever after a fault.
    #[must_use]
    pub fn without_recovery(mut self) -> Self {
        self.checks_recovery = false;
        self
    }

    /// Runs the clients against a real system, such as [processes](crate::processes) or containers,
    /// and returns their history. `manager` connects each client, given its number from 1.
    ///
    /// The clients perform random operations until `faults` completes, which must leave the system
    /// healed. Then they perform their [last](Client::last) operations.
    ///
    /// # Errors
    ///
    /// If a model or an invariant is violated, a client is not served within `recovery`, or
    /// `manager` or `faults` fails.
    pub async fn run<E: Into<Failure>>(
        self,
        seed: u64,
        manager: impl AsyncFn(u32) -> Result<Manager, ManagerError>,
        faults: impl Future<Output = Result<(), E>>,
        recovery: Duration,
    ) -> Result<HistoryOf<C>, Failure> {
        let mut managers = Vec::new();
        for number in 1..=self.count {
            managers.push(manager(number).await?);
        }

        let environment = Environment {
            seed,
            managers,
            faults: async {
                faults.await.map_err(Into::into)?;
                Ok(Recovery {
                    limit: recovery,
                    outage: None,
                })
            }
            .boxed_local(),
            pacer: None,
            idle_clients: &[],
        };

        let trace = Trace::new(Level::Faults, Formats::default());
        let workload = Workload::new(&self, &trace, KindCheck::Skip);
        let result = workload.run(environment).await;
        let history = workload.check(result)?;

        let has_outcome = history
            .entries()
            .iter()
            .any(|entry| entry.returned.is_some());
        if self.has_checks() && !has_outcome {
            unchecked::warn_of_empty_history();
        }
        Ok(history)
    }

    pub(crate) fn names_kinds(&self) -> bool {
        self.kind.is_some()
    }

    pub(crate) fn kind(&self, operation: &C::Operation) -> Option<String> {
        match &self.kind {
            Some(kind) => kind(operation),
            None => Some(kind_of(operation)),
        }
    }

    /// Formats an operation with its key.
    pub(crate) fn describe(
        &self,
        operation: &C::Operation,
        outcome: Option<&C::Outcome>,
    ) -> String {
        (self.show)(operation, outcome) + &(self.show_key)(operation)
    }

    pub(crate) fn has_checks(&self) -> bool {
        !self.models.is_empty() || !self.invariants.is_empty()
    }
}

impl<C: Client> Debug for Clients<C> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_struct("Clients")
            .field("number", &self.count)
            .field("pause", &self.max_pause)
            .finish_non_exhaustive()
    }
}
