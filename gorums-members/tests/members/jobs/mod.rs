//! Long polls, uploads and one-way messages that outlast their view, on both transports.

mod proto {
    #![allow(unreachable_pub, reason = "generated code in a private module")]
    include!("generated/jobs.rs");
}

use std::sync::{Arc, Mutex};

use futures::{StreamExt, join, stream};
use gorums_faults::{Cluster, Failure, simulate};
use gorums_members::{Member, Operator, Operators, Views, check_view};
use gorums_runtime::tonic::{Code, Status, Streaming};
use gorums_runtime::{Context, Manager, Multicast, NodeId, Transport};
use tokio::time::{Instant, sleep};

use crate::lab::ms;
use proto::Job;
use proto::jobs_gorums::{JobsConfiguration, JobsReplica, JobsReplicaServer};

/// A replica that records whether each handler still had its view at its end.
#[derive(Clone, Default)]
struct Worker(Arc<Mutex<Vec<bool>>>);

impl JobsReplica for Worker {
    async fn run(&self, ctx: &Context, job: Job) -> Result<Job, Status> {
        sleep(ms(job.millis)).await;
        if job.polls {
            ctx.cancelled().await;
        }

        let has_view = check_view(ctx).is_ok();
        assert_eq!(ctx.is_cancelled(), !has_view);
        self.0.lock().unwrap().push(has_view);

        match job.fails {
            true => Err(Status::not_found("no such key")),
            false => Ok(job),
        }
    }

    async fn post(&self, ctx: &Context, job: Job) {
        self.run(ctx, job).await.expect("it does not fail");
    }

    async fn post_in_order(&self, ctx: &Context, job: Job) {
        self.post(ctx, job).await;
    }

    async fn upload(&self, _: &Context, mut jobs: Streaming<Job>) -> Result<Job, Status> {
        while jobs.message().await?.is_some() {}
        Ok(Job::default())
    }
}

/// Three members in view 1, and a client whose only seed is member 1.
struct Workshop {
    cluster: Cluster,
    worker: Worker,
    manager: Manager,
    jobs: JobsConfiguration,
}

fn connect(manager: Manager) -> Views<JobsConfiguration> {
    Views::new(manager, |nodes, options| {
        JobsConfiguration::new(nodes).with_options(options)
    })
}

async fn copy_nothing(_: Views<JobsConfiguration>) -> Result<(), !> {
    Ok(())
}

impl Workshop {
    async fn start(transport: Transport) -> Result<Self, Failure> {
        let worker = Worker::default();
        let shared = worker.clone();
        let cluster = Cluster::start(3, 1, move |system, disk| {
            let member = Member::open(system, disk.into(), Operators::anyone()).unwrap();
            member.guard(JobsReplicaServer::new(shared.clone()))
        });
        let cluster = cluster.await?;
        let operator = Operator::with_copy(connect(cluster.client(0).await?), copy_nothing);
        operator.init().await?;

        let builder = cluster.systems().client(Cluster::client_id(1));
        let builder = builder.transport(transport).default_timeout(ms(60_000));
        let manager = builder.connect_lazy().await?;
        let seed = manager.node(NodeId::new(1))?;
        manager.set_nodes([(seed.id(), seed.address())])?;

        let jobs = connect(manager.clone()).current().await?;
        Ok(Self {
            cluster,
            worker,
            manager,
            jobs,
        })
    }

    /// Gives all members the next view, after the running calls have arrived.
    async fn change(&self) {
        sleep(ms(100)).await;
        let manager = self.cluster.client(0).await.unwrap();
        let operator = Operator::with_copy(connect(manager), copy_nothing);

        let start = Instant::now();
        operator.remove(9).await.unwrap();
        assert!(start.elapsed() < ms(100), "the change has waited");
    }

    fn ends(&self) -> Vec<bool> {
        self.worker.0.lock().unwrap().clone()
    }
}

fn on_both(script: impl AsyncFn(&Workshop) -> Result<(), Failure>) {
    for transport in [Transport::NodeStream, Transport::Grpc] {
        let outcome = simulate(async { script(&Workshop::start(transport).await?).await });
        outcome.unwrap_or_else(|failure| panic!("{transport:?}: {failure}"));
    }
}

fn work(millis: u64) -> Job {
    Job {
        millis,
        ..Job::default()
    }
}

#[test]
fn handler_that_outlasts_its_view_runs_to_its_end_and_is_refused() {
    for fails in [false, true] {
        on_both(async |shop| {
            let job = Job {
                fails,
                ..work(5000)
            };
            let (outcome, ()) = join!(shop.jobs.run(job).all().into_future(), shop.change());

            let error = outcome.unwrap_err();
            assert_eq!(error.errors()[0].code(), Code::FailedPrecondition);
            assert!(error.may_be_handled());
            assert!(
                error.to_string().contains("may have taken effect"),
                "{error}"
            );
            sleep(ms(100)).await;
            assert_eq!(shop.ends(), [false; 3]);
            Ok(())
        });
    }
}

#[test]
fn change_cancels_a_long_poll() {
    on_both(async |shop| {
        let node = shop.jobs.node(NodeId::new(1))?;
        let poll = node.run(Job {
            polls: true,
            ..work(0)
        });

        let start = Instant::now();
        let (outcome, ()) = join!(poll.into_future(), shop.change());
        assert_eq!(outcome.unwrap_err().code(), Code::FailedPrecondition);
        assert!(start.elapsed() < ms(1000));
        Ok(())
    });
}

#[test]
fn change_ends_an_upload() {
    on_both(async |shop| {
        let node = shop.jobs.node(NodeId::new(1))?;
        let upload = node.upload(stream::iter([work(0)]).chain(stream::pending()));

        let start = Instant::now();
        let (outcome, ()) = join!(upload.into_future(), shop.change());
        assert_eq!(outcome.unwrap_err().code(), Code::FailedPrecondition);
        assert!(start.elapsed() < ms(1000));
        Ok(())
    });
}

#[test]
fn handlers_of_the_current_view_are_not_cancelled() {
    on_both(async |shop| {
        shop.change().await;
        let jobs = connect(shop.manager.clone()).current().await?;
        jobs.run(work(5000)).all().await?;
        assert_eq!(shop.ends(), [true; 3]);
        Ok(())
    });
}

/// Asserts that each member has lost `count` one-way messages, and that the client reports them.
async fn assert_loses(shop: &Workshop, count: u64, send: impl AsyncFnOnce()) {
    let mut errors = shop.manager.node_errors();
    send().await;
    sleep(ms(10_000)).await;

    for node in shop.jobs.configuration().nodes() {
        assert_eq!(node.lost_messages(), count, "{}", node.id());
    }
    let error = futures::poll!(errors.next());
    assert!(format!("{error:?}").contains("view"), "{error:?}");
    assert!(shop.manager.shutdown(ms(1000)).await.is_err());
}

/// The two kinds of one-way method.
const POSTS: [fn(&JobsConfiguration, Job) -> Multicast; 2] = [
    |jobs, job| jobs.post(job),
    |jobs, job| jobs.post_in_order(job),
];

#[test]
fn message_in_an_older_view_counts_as_lost() {
    for post in POSTS {
        on_both(async |shop| {
            shop.change().await;
            let send = async || {
                for _ in 0..20 {
                    let _ = post(&shop.jobs, work(0)).await;
                }
            };
            assert_loses(shop, 20, send).await;
            assert_eq!(shop.ends(), [true; 0]);
            Ok(())
        });
    }
}

#[test]
fn message_whose_handler_outlasts_its_view_counts_as_lost() {
    for post in POSTS {
        on_both(async |shop| {
            let send = async || {
                post(&shop.jobs, work(5000)).await.unwrap();
                shop.change().await;
            };
            assert_loses(shop, 1, send).await;
            Ok(())
        });
    }
}

#[test]
fn server_without_views_refuses_a_call_that_names_one() {
    on_both(async |shop| {
        let client = Views::new(shop.manager.clone(), |_, options| options);
        let options = client.current().await?;

        let worker = Worker::default();
        let shared = worker.clone();
        let plain =
            gorums_runtime::testing::systems(1, move |_| JobsReplicaServer::new(shared.clone()));
        let plain = plain.await?;

        let ticket = options.metadata_if_set().unwrap().clone();
        for transport in [Transport::NodeStream, Transport::Grpc] {
            let builder = || plain.client(NodeId::new(9)).transport(transport);
            let per_call = builder().connect().await?;
            let per_connection = builder().metadata(ticket.clone()).connect().await?;
            for jobs in [
                JobsConfiguration::new(per_call.configuration()).with_options(options.clone()),
                JobsConfiguration::new(per_connection.configuration()),
            ] {
                crate::lab::assert_fails(jobs.run(work(0)).all().await, "is not guarded");
            }
        }
        assert_eq!(worker.0.lock().unwrap().len(), 0);
        Ok(())
    });
}
