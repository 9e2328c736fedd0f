//! Keys that are only `PartialEq`, for the code that this release generated and for the code of the
//! current generator.

use gorums_runtime::NodeId;
use gorums_runtime::quorum::Matching;

use crate::majority_of;

#[test]
fn tally_matches_equal_floats_but_no_nan() {
    let mut tally = Matching::new(majority_of(3));
    for (node, key) in [(1, f64::NAN), (2, f64::NAN), (3, 0.5)] {
        assert_eq!(tally.add(&NodeId::new(node), key), None);
    }
    assert_eq!(tally.add(&NodeId::new(1), 0.5), Some(&0.5));
}

macro_rules! program {
    ($generated:ident) => {
        pub mod $generated {
            use gorums_runtime::errors::QuorumCallErrorKind;
            use gorums_runtime::testing::{Link, Servers};
            use gorums_runtime::tonic::Status;
            use gorums_runtime::{Context, Each, Replies, Transport};

            use crate::$generated::gauge_gorums::each_::GaugeHandle;
            use crate::$generated::gauge_gorums::{GaugeConfiguration, GaugeQuorumSpec, GaugeReplica, GaugeReplicaServer};
            use crate::$generated::{Reading, Request};
            use crate::{TRANSPORTS, majority_of};

            /// A replica that always reads the same value.
            pub struct Gauge(pub f64);

            impl GaugeReplica for Gauge {
                async fn read(&self, _: &Context, _: Request) -> Result<Reading, Status> {
                    Ok(Reading { value: self.0 })
                }

                async fn collect(&self, ctx: &Context, request: Request) -> Result<Reading, Status> {
                    self.read(ctx, request).await
                }

                async fn collect_async(&self, ctx: &Context, request: Request) -> Result<Reading, Status> {
                    self.read(ctx, request).await
                }

                async fn get(&self, ctx: &Context, request: Request) -> Result<Reading, Status> {
                    self.read(ctx, request).await
                }
            }

            struct Agreed;

            impl GaugeQuorumSpec for Agreed {
                fn read_qf(&self, replies: &mut Replies<Reading>) -> Option<Reading> {
                    replies.find_agreed(&majority_of(3), |reading| reading).copied()
                }
            }

            /// Returns the agreed values of `find_agreed`, and of each kind of call with `matching`.
            async fn agreements(transport: Transport, values: [f64; 3]) -> [Result<Vec<f64>, QuorumCallErrorKind>; 4] {
                let servers = Servers::start(values.map(|value| (GaugeReplicaServer::new(Gauge(value)), Link::new())));
                let manager = servers.client().transport(transport).connect().await.unwrap();
                let gauges = GaugeConfiguration::new(manager.configuration()).with_spec(Agreed);

                let majority = majority_of(3);
                let key = |reading: &Reading| *reading;
                let values = |replies: Replies<Reading>| Vec::from_iter(replies.iter().map(|(_, reading)| reading.value));
                let results = [
                    gauges.read(Request {}).await.map(|reading| vec![reading.value]),
                    gauges.collect(Request {}).matching(&majority, key).await.map(values),
                    gauges.collect_async(Request {}).matching(&majority, key).await.map(values),
                    gauges.each(async |gauge: GaugeHandle| gauge.get(Request {}).await).matching(&majority, key).await.map(values),
                ];
                results.map(|result| result.map_err(|error| error.kind()))
            }

            #[tokio::test(start_paused = true)]
            async fn reply_without_eq_is_its_own_key() {
                for transport in TRANSPORTS {
                    let expected = [1, 2, 2, 2].map(|count| Ok(vec![0.5; count]));
                    assert_eq!(agreements(transport, [0.5, f64::NAN, 0.5]).await, expected);
                }
            }

            #[tokio::test(start_paused = true)]
            async fn replies_with_nan_never_agree() {
                for transport in TRANSPORTS {
                    let expected = [QuorumCallErrorKind::Incomplete; 4].map(Err);
                    assert_eq!(agreements(transport, [f64::NAN; 3]).await, expected);
                }
            }
        }
    };
}

program!(gauge);
program!(regenerated_gauge);
