//! The start and the stop of a member, and the program's adjustments.

use std::sync::{Arc, Mutex};

use gorums_members::Operators;
use gorums_runtime::interceptors::ServerInterceptor;
use gorums_runtime::tonic::Status;
use gorums_runtime::tonic::metadata::MetadataMap;
use gorums_runtime::{Context, ManagerBuilder, MethodDescriptor};
use gorums_service::{Error, MemberOptions, Stage};
use tokio::sync::mpsc;

use crate::Outcome;
use crate::site::{Site, bind, raise, service};

#[tokio::test(flavor = "multi_thread")]
async fn stopped_member_has_closed_its_file() -> Outcome {
    let mut site = Site::found(service()).await?;

    for value in 1..=5 {
        assert_eq!(raise(&site.client().await?, 0).await?, value - 1);
        raise(&site.client().await?, value).await?;
        site.stop_all().await?;
        site.start(&[1, 2, 3], "state").await?;
    }
    Ok(())
}

#[tokio::test]
async fn member_announces_each_stage() -> Outcome {
    let (stages, mut announced) = mpsc::unbounded_channel();
    let announce = move |id, _: &str, stage| {
        if id == 3 {
            let _ = stages.send(stage);
        }
    };
    let mut site = Site::new(service().announce(announce))?;

    site.start(&[1, 2, 3], "state").await?;
    assert_eq!(announced.recv().await, Some(Stage::Listening));
    assert_eq!(announced.recv().await, Some(Stage::Unlisted));

    let operator = site.settings.operator().await?;
    operator.init().await?;
    assert_eq!(announced.recv().await, Some(Stage::Serving));
    operator.remove(3).await?;
    assert_eq!(announced.recv().await, Some(Stage::Unlisted));
    Ok(())
}

#[tokio::test]
async fn member_serves_other_hosts_in_plaintext_only_on_request() -> Outcome {
    let site = Site::new(service())?;
    let mut options = MemberOptions::new(1, site.path("state"));
    options.listen = Some("0.0.0.0:0".to_owned());

    let refused = site.service.start(&site.settings, &options).await;
    assert!(matches!(refused, Err(Error::Plaintext(_))), "{refused:?}");

    options.insecure = true;
    let member = site.service.start(&site.settings, &options).await?;
    Ok(member.run_until(async {}).await?)
}

/// Requires any token, and records the methods that it has refused.
struct Guard(Arc<Mutex<Vec<&'static str>>>);

impl ServerInterceptor for Guard {
    fn admit(&self, method: &MethodDescriptor, context: &Context) -> Result<(), Status> {
        if context.metadata().contains_key("token") {
            return Ok(());
        }
        self.0.lock().unwrap().push(method.full_name());
        Err(Status::unauthenticated("the token is missing"))
    }

    fn admit_client(&self, _: &Context) -> Result<(), Status> {
        Ok(())
    }
}

fn token(value: &'static str) -> impl Fn(ManagerBuilder) -> ManagerBuilder {
    move |manager| {
        let mut metadata = MetadataMap::new();
        metadata.insert("token", value.parse().unwrap());
        manager.metadata(metadata)
    }
}

#[tokio::test]
async fn tokens_tell_operators_from_clients_and_strangers() -> Outcome {
    let refused = Arc::new(Mutex::new(Vec::new()));
    let refusals = Arc::clone(&refused);
    let is_operator = |context: &Context| {
        context
            .metadata()
            .get("token")
            .is_some_and(|token| token == "operator")
    };
    let guarded = service()
        .server(move |server| server.intercept(Guard(Arc::clone(&refusals))))
        .manager(token("member"))
        .operators(move || Operators::matching(is_operator));

    let mut site = Site::new(guarded)?;
    site.start(&[1, 2, 3], "state").await?;
    let operator = site.settings.clone().manager(token("operator"));
    let client = site.settings.clone().manager(token("client"));

    operator.operator().await?.init().await?;
    raise(&client.views(bind).await?, 1).await?;
    site.service.backup(&operator, site.path("backup")).await?;
    assert_eq!(*refused.lock().unwrap(), [""; 0]);

    let errors = [
        client
            .operator()
            .await?
            .remove(3)
            .await
            .unwrap_err()
            .to_string(),
        site.service
            .backup(&client, site.path("stolen"))
            .await
            .unwrap_err()
            .to_string(),
    ];
    assert!(
        errors
            .iter()
            .all(|error| error.contains("only an operator")),
        "{errors:?}"
    );
    assert!(raise(&site.client().await?, 2).await.is_err());
    Ok(())
}
