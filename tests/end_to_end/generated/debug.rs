//! The `Debug` output of generated messages.

use gorums_runtime::{Context, testing};
use tests::golden::kitchen_sink::{Color, Everything};
use tests::golden::redaction::session::{Cookie, Proof};
use tests::golden::redaction::vault_gorums::{
    VaultConfiguration, VaultReplica, VaultReplicaServer,
};
use tests::golden::redaction::{
    Custom, Login, Patient, Privacy, Role, Secrets, Session, Shown, custom,
};
use tests::golden::redaction_edition::Key;
use tests::golden::redaction_proto2::{Account, account};
use tonic::Status;

const SECRET: &str = "hunter2";
const LOGIN: &str = r#"Login { user: "ada", password: [REDACTED] }"#;

fn login() -> Login {
    Login {
        user: "ada".to_owned(),
        password: SECRET.to_owned(),
    }
}

#[test]
fn each_kind_of_field_is_redacted_whether_it_is_set_or_not() {
    let set = Secrets {
        key: vec![1],
        pin: Some(1234),
        codes: vec![SECRET.to_owned()],
        tokens: [(SECRET.to_owned(), SECRET.to_owned())].into(),
        boxed: Some(Box::new(login())),
        ..Secrets::default()
    };

    for secrets in [set, Secrets::default()] {
        assert_eq!(
            format!("{secrets:?}"),
            "Secrets { key: [REDACTED], pin: [REDACTED], codes: [REDACTED], tokens: [REDACTED], \
             role: [REDACTED], boxed: [REDACTED], recursive: [REDACTED], wrapped: [REDACTED], \
             r#type: [REDACTED], self_: [REDACTED], old_key: [REDACTED] }"
        );
    }
}

#[test]
fn enums_beside_a_redacted_field_show_their_names_or_unknown_numbers() {
    let admin = Role::Admin.into();
    let shown = Shown {
        secret: SECRET.to_owned(),
        role: admin,
        maybe: Some(admin),
        roles: vec![admin, 77],
        ordered: [("b".to_owned(), 77), ("a".to_owned(), admin)].into(),
        hashed: [("c".to_owned(), admin)].into(),
    };

    assert_eq!(
        format!("{shown:?}"),
        r#"Shown { secret: [REDACTED], role: Admin, maybe: Some(Admin), roles: [Admin, 77], ordered: {"a": Admin, "b": 77}, hashed: {"c": Admin} }"#
    );
}

#[test]
fn enums_in_a_message_with_a_map_show_their_names() {
    let everything = Everything {
        colors: [(3, Color::Green.into())].into(),
        ..Everything::default()
    };

    let text = format!("{everything:?}");
    assert!(text.contains("colors: {3: Green}"), "{text}");
}

#[test]
fn nested_messages_and_oneofs_are_redacted() {
    let value = SECRET.to_owned();
    let session = Session {
        cookie: Some(Cookie { value }),
        logins: vec![login()],
        by_host: [("a".to_owned(), login())].into(),
        proof: Some(Proof::Token(SECRET.to_owned())),
    };

    assert_eq!(
        format!("{session:?}"),
        format!(
            "Session {{ cookie: Some(Cookie {{ value: [REDACTED] }}), logins: [{LOGIN}], \
             by_host: {{\"a\": {LOGIN}}}, proof: Some(Token([REDACTED])) }}"
        )
    );
    assert!(!format!("{session:#?}").contains(SECRET));

    let others = [Proof::Login(login()), Proof::Role(Role::Admin.into())];
    assert_eq!(
        format!("{others:?}"),
        format!("[Login({LOGIN}), Role(Admin)]")
    );
}

#[test]
fn groups_and_required_fields_are_redacted() {
    let secret = || Some(SECRET.to_owned());
    let account = Account {
        card: Some(account::Card { number: secret() }),
        question: vec![account::Question { answer: secret() }],
        factor: Some(account::Factor::Device(account::Device { seed: secret() })),
        ..Account::default()
    };

    assert_eq!(
        format!("{account:?}"),
        "Account { password: [REDACTED], level: Low, card: [REDACTED], \
         question: [Question { answer: [REDACTED] }], factor: Some(Device([REDACTED])) }"
    );
}

#[test]
fn fields_of_an_edition_are_redacted() {
    assert_eq!(
        format!("{:?}", Key::default()),
        r#"Key { explicit: [REDACTED], implicit: [REDACTED], delimited: [REDACTED], name: "" }"#
    );
}

#[test]
fn option_with_a_redacting_value_hides_its_field() {
    let patient = Patient {
        name: "ada".to_owned(),
        diagnosis: SECRET.to_owned(),
        level: Privacy::Secret.into(),
    };

    assert_eq!(
        format!("{patient:?}"),
        r#"Patient { name: "ada", diagnosis: [REDACTED], level: Secret }"#
    );
}

#[test]
fn skip_debug_overrides_redaction() {
    let custom = Custom {
        secret: SECRET.to_owned(),
        proof: Some(custom::Proof::Token("abc".to_owned())),
    };

    assert_eq!(format!("{custom:?}"), "7 bytes and Some(3 bytes)");
}

struct Echo;

impl VaultReplica for Echo {
    async fn echo(&self, _: &Context, login: Login) -> Result<Login, Status> {
        Ok(login)
    }
}

#[tokio::test(start_paused = true)]
async fn replies_hold_a_redacted_field_but_do_not_show_it() {
    let replicas = testing::replicas(3, |_| VaultReplicaServer::new(Echo));
    let replicas = replicas.await.expect("replicas");
    let vault = VaultConfiguration::new(replicas.configuration());

    let replies = vault.echo(login()).all().await.expect("all reply");

    assert!(replies.messages().all(|reply| reply.password == SECRET));
    let text = format!("{replies:?}");
    assert_eq!(text.matches(LOGIN).count(), 3, "{text}");
    assert!(!text.contains(SECRET), "{text}");
}
