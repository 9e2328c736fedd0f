//! Size limits per method, and the refusal of a call before its request is decoded.

use std::sync::atomic::{AtomicUsize, Ordering};

use futures::{StreamExt, stream};
use gorums_runtime::codegen::{Handlers, NodeCaller, Serve};
use gorums_runtime::interceptors::{AllowedPeers, ServerInterceptor};
use gorums_runtime::server::{ReplicaServer, Router, ServiceName};
use gorums_runtime::{
    CallOptions, Context, Method, MethodDescriptor, NodeCall, ReplySink, Transport,
};
use prost::bytes::{Buf, BufMut};
use prost::encoding::{DecodeContext, WireType, skip_field};
use tests::golden::size_limits::Blob;
use tests::golden::size_limits::limited_gorums::{
    LimitedConfiguration, LimitedNode, LimitedReplica, LimitedReplicaServer,
};
use tests::network::Network;
use tests::on_both;
use tonic::codec::CompressionEncoding;
use tonic::metadata::MetadataMap;
use tonic::{Code, Status, Streaming};

struct Echo;

/// Returns a request with `data` bytes that asks for a reply with `reply_bytes`.
fn blob(data: usize, reply_bytes: u32) -> Blob {
    // These bytes do not compress, unless they are many.
    let data = Vec::from_iter((0..data).map(|it| (it * 151) as u8));
    Blob { data, reply_bytes }
}

fn reply(request: &Blob) -> Blob {
    blob(request.reply_bytes as usize, 0)
}

impl LimitedReplica for Echo {
    async fn both(&self, _: &Context, request: Blob) -> Result<Blob, Status> {
        Ok(reply(&request))
    }

    async fn download(
        &self,
        _: &Context,
        request: Blob,
        replies: &ReplySink<Blob>,
    ) -> Result<(), Status> {
        replies.send(reply(&request)).await
    }

    async fn upload(&self, _: &Context, mut requests: Streaming<Blob>) -> Result<Blob, Status> {
        Ok(reply(&requests.message().await?.unwrap_or_default()))
    }

    async fn tell(&self, _: &Context, _: Blob) {}

    async fn each(&self, _: &Context, request: Blob) -> Result<Blob, Status> {
        Ok(reply(&request))
    }
}

/// The method `Both` as a peer without limits declares it.
struct Unlimited;

impl Method for Unlimited {
    type Request = Blob;
    type Reply = Blob;
    const PATH: &str = "/size_limits.Limited/Both";
}

impl ServiceName for Unlimited {
    const NAME: &str = "size_limits.Limited";
}

impl Serve<Echo> for Unlimited {
    fn add_handlers(handlers: &mut Handlers<Echo>) {
        handlers.unary(Self, <Echo as LimitedReplica>::both);
    }
}

async fn connect(
    transport: Transport,
    router: impl Into<Router>,
) -> (Network, LimitedConfiguration, LimitedNode) {
    let network = Network::new(transport);
    network.serve(1, router);
    let manager = network.manager(1).connect().await.unwrap();
    let all = LimitedConfiguration::new(manager.configuration());
    let one = all.node(Network::id(1)).unwrap();
    (network, all, one)
}

#[track_caller]
fn assert_too_large(error: &gorums_runtime::errors::NodeError, side: &str, option: &str) {
    let text = error.to_string();
    assert_eq!(error.code(), Code::OutOfRange, "{text}");
    assert!(text.contains(side) && text.contains(option), "{text}");
}

#[tokio::test(start_paused = true)]
async fn sender_checks_the_limits_of_its_method() {
    on_both(async |transport| {
        let (_network, all, one) = connect(transport, LimitedReplicaServer::new(Echo)).await;
        // Each field has a tag and a length.
        one.both(blob(95, 197)).await.unwrap();
        let error = one.both(blob(99, 0)).await.unwrap_err();
        assert_too_large(&error, "client", "max_request_bytes");
        assert!(!error.may_be_handled());
        let error = one.both(blob(0, 198)).await.unwrap_err();
        assert_too_large(&error, "server", "max_reply_bytes");
        let error = one.tell(blob(99, 0)).await.unwrap_err();
        assert_too_large(&error, "client", "max_request_bytes");
        let (_, streamed) = all.download(blob(0, 198)).responses().next().await.unwrap();
        assert_too_large(&streamed.unwrap_err(), "server", "max_reply_bytes");
        for request in [blob(99, 0), blob(5000, 0), blob(0, 198)] {
            let error = one.upload(stream::iter([request])).await.unwrap_err();
            assert_eq!(error.code(), Code::OutOfRange, "{error}");
        }
        one.upload(stream::iter([blob(95, 197)])).await.unwrap();
        all.each_(blob(5000, 5000)).all().await.unwrap();
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn request_beyond_a_limit_of_the_client_is_not_handled() {
    let mut metadata = MetadataMap::new();
    metadata.insert("note", "x".repeat(1 << 20).parse().unwrap());
    let with_large_metadata = CallOptions::replace().with_metadata(metadata);

    on_both(async |transport| {
        let network = Network::new(transport);
        for node in 1..=3 {
            network.serve(node, LimitedReplicaServer::new(Echo));
        }
        let manager = network.manager(3).connect().await.unwrap();
        let all = LimitedConfiguration::new(manager.configuration());

        for (request, options, code) in [
            (blob(5 << 20, 0), CallOptions::replace(), Code::OutOfRange),
            (
                blob(0, 0),
                with_large_metadata.clone(),
                Code::ResourceExhausted,
            ),
        ] {
            let all = all.with_options(options);
            let one = all.node(Network::id(1)).unwrap();

            // The first two calls end before they have seen each node's error.
            for error in [
                all.each_(request.clone()).all().await.unwrap_err(),
                all.each_(request.clone()).majority().await.unwrap_err(),
                all.each_(request.clone()).first().await.unwrap_err(),
            ] {
                assert!(!error.may_be_handled(), "{error}");
            }

            let multicast = all.tell(request.clone()).await.unwrap_err();
            let (_, streamed) = all
                .download(request.clone())
                .responses()
                .next()
                .await
                .unwrap();
            let errors = [
                one.both(request.clone()).await.unwrap_err(),
                one.tell(request).await.unwrap_err(),
                multicast.errors()[0].clone(),
                streamed.unwrap_err(),
            ];
            for (index, error) in errors.iter().enumerate() {
                assert_eq!(error.code(), code, "call {index}: {error}");
                assert!(!error.may_be_handled(), "call {index}: {error}");
            }
        }

        let one = all.node(Network::id(1)).unwrap();
        let one = one.with_options(with_large_metadata.clone());
        let error = one.upload(stream::iter([blob(0, 0)])).await.unwrap_err();
        assert_eq!(error.code(), Code::ResourceExhausted, "{error}");
        assert!(!error.may_be_handled(), "{error}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn receiver_checks_the_limits_of_a_peer_that_ignores_them() {
    on_both(async |transport| {
        for bytes in [300, 3 << 20] {
            let (_network, _, one) =
                connect(transport, ReplicaServer::<Unlimited>::new(Echo)).await;
            let error = one.both(blob(0, bytes)).await.unwrap_err();
            assert_too_large(&error, "client", "max_reply_bytes");
            assert!(error.may_be_handled());
            one.both(blob(0, 0)).await.unwrap();

            let (_network, _, one) = connect(transport, LimitedReplicaServer::new(Echo)).await;
            let caller = NodeCaller::new(one.as_node().clone());
            let call = NodeCall::<Unlimited>::new(&caller, blob(bytes as usize, 0));
            assert_too_large(&call.await.unwrap_err(), "server", "max_request_bytes");
            one.both(blob(0, 0)).await.unwrap();
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn limits_apply_to_the_uncompressed_size() {
    on_both(async |transport| {
        let gzip = CompressionEncoding::Gzip;
        let limited = LimitedReplicaServer::new(Echo)
            .accept_compressed(gzip)
            .send_compressed(gzip);
        let unlimited = ReplicaServer::<Unlimited>::new(Echo)
            .accept_compressed(gzip)
            .send_compressed(gzip);
        let network = Network::new(transport);
        network.serve(1, limited);
        network.serve(2, unlimited);
        let manager = network
            .manager(2)
            .accept_compressed(gzip)
            .send_compressed(gzip);
        let all = LimitedConfiguration::new(manager.connect().await.unwrap().configuration());
        let [one, liar] = [1, 2].map(|id| all.node(Network::id(id)).unwrap());

        one.both(blob(95, 197)).await.unwrap();
        one.upload(stream::iter([blob(95, 197)])).await.unwrap();
        let error = one.upload(stream::iter([blob(99, 0)])).await.unwrap_err();
        assert_too_large(&error, "server", "max_request_bytes");
        let caller = NodeCaller::new(one.as_node().clone());
        for bytes in [198, 100_000] {
            let error = liar.both(blob(0, bytes)).await.unwrap_err();
            assert_too_large(&error, "client", "max_reply_bytes");
            let call = NodeCall::<Unlimited>::new(&caller, blob(bytes as usize, 0));
            assert_too_large(&call.await.unwrap_err(), "server", "max_request_bytes");
        }
    })
    .await;
}

static DECODED_FIELDS: AtomicUsize = AtomicUsize::new(0);

/// A request type that counts its decoded fields. It is also the marker type of its method and
/// service.
#[derive(Default)]
struct Counted;

impl prost::Message for Counted {
    fn encode_raw(&self, _: &mut impl BufMut) {}

    fn merge_field(
        &mut self,
        tag: u32,
        wire_type: WireType,
        buffer: &mut impl Buf,
        context: DecodeContext,
    ) -> Result<(), prost::DecodeError> {
        DECODED_FIELDS.fetch_add(1, Ordering::Relaxed);
        skip_field(wire_type, tag, buffer, context)
    }

    fn encoded_len(&self) -> usize {
        0
    }

    fn clear(&mut self) {}
}

impl Method for Counted {
    type Request = Self;
    type Reply = ();
    const PATH: &str = Unlimited::PATH;
}

impl ServiceName for Counted {
    const NAME: &str = Unlimited::NAME;
}

impl Serve<Echo> for Counted {
    fn add_handlers(handlers: &mut Handlers<Echo>) {
        async fn handle(_: &Echo, _: &Context, _: Counted) -> Result<(), Status> {
            Ok(())
        }
        handlers.unary(Self, handle);
    }
}

#[tokio::test(start_paused = true)]
async fn request_of_a_refused_peer_is_not_decoded() {
    on_both(async |transport| {
        for (is_guarded, decoded) in [(true, 0), (false, 1)] {
            let mut router = Router::from(ReplicaServer::<Counted>::new(Echo));
            if is_guarded {
                router = router.intercept(AllowedPeers::members());
            }
            let (_network, _, one) = connect(transport, router).await;
            let code = one.both(blob(10, 0)).await.err().map(|it| it.code());
            assert_eq!(code, (decoded == 0).then_some(Code::PermissionDenied));
            assert_eq!(DECODED_FIELDS.swap(0, Ordering::Relaxed), decoded);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn admit_applies_to_every_kind_of_method() {
    struct Refuse;
    impl ServerInterceptor for Refuse {
        fn admit_client(&self, _: &Context) -> Result<(), Status> {
            Ok(())
        }

        fn admit(&self, method: &MethodDescriptor, _: &Context) -> Result<(), Status> {
            assert_ne!(method.name(), "Each");
            Err(Status::permission_denied("refused"))
        }
    }
    on_both(async |transport| {
        let router = Router::from(LimitedReplicaServer::new(Echo)).intercept(Refuse);
        let (_network, all, one) = connect(transport, router).await;
        let (_, streamed) = all.download(blob(0, 0)).responses().next().await.unwrap();
        let uploaded = one.upload(stream::iter([blob(0, 0)])).await;
        for result in [one.both(blob(0, 0)).await, streamed, uploaded] {
            assert_eq!(result.unwrap_err().code(), Code::PermissionDenied);
        }
        assert_eq!(
            one.each(blob(0, 0)).await.unwrap_err().code(),
            Code::Internal
        );
    })
    .await;
}
