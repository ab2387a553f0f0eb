//! Logins with tokens. The unit tests of `login::oauth` check which tokens are valid.

use std::time::Duration;

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cassmail_mail::Secret;
use cassmail_service::{LoggedIn, LoginFailure, OAuthOptions, OAuthTokens};
use cassmail_store::directory::LoginService;
use cassmail_wire::Source;
use cassmail_wire::sasl::{LoginAttempt, Proof};

use crate::node::{TestNode, address};

/// An issuer of tokens, and a node that accepts them.
struct OAuthTest {
    key: Ed25519KeyPair,
    node: TestNode,
}

impl OAuthTest {
    async fn new() -> Self {
        let made = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).unwrap();
        let key = Ed25519KeyPair::from_pkcs8(made.as_ref()).unwrap();
        let x = URL_SAFE_NO_PAD.encode(key.public_key());
        let jwks = format!(r#"{{"keys":[{{"kty":"OKP","crv":"Ed25519","x":"{x}"}}]}}"#);
        let options = OAuthOptions {
            issuer: "login".to_owned(),
            audience: "mail".to_owned(),
            account_claim: "sub".to_owned(),
            scope: String::new(),
            leeway: Duration::ZERO,
        };
        let tokens = OAuthTokens::new(options, jwks.as_bytes()).unwrap();
        let node = TestNode::with_tokens(&TestNode::build().await, tokens);
        Self { key, node }
    }

    /// Valid for an hour on the clock of the node.
    fn token(&self, owner: &str) -> Secret {
        let header = URL_SAFE_NO_PAD.encode(r#"{"alg":"EdDSA"}"#);
        let claims = format!(r#"{{"iss":"login","aud":"mail","exp":1700003600,"sub":"{owner}"}}"#);
        let signed = format!("{header}.{}", URL_SAFE_NO_PAD.encode(claims));
        let signature = URL_SAFE_NO_PAD.encode(self.key.sign(signed.as_bytes()));
        Secret::new(format!("{signed}.{signature}"))
    }

    async fn log_in(&self, user: &str, token: Secret) -> Result<LoggedIn, &'static str> {
        try_token(&self.node, user, token).await
    }
}

async fn try_token(node: &TestNode, user: &str, token: Secret) -> Result<LoggedIn, &'static str> {
    let attempt = LoginAttempt {
        user: user.to_owned(),
        proof: Proof::Token(token),
    };
    let source = Source::of([192, 0, 2, 7].into());
    match node
        .logins
        .check(attempt, LoginService::Submission, source)
        .await
    {
        Ok((logged_in, _)) => Ok(logged_in),
        Err(LoginFailure::Wrong(reason)) => Err(reason),
        Err(fault) => panic!("{fault:?}"),
    }
}

#[tokio::test]
async fn a_token_logs_its_owner_in_whatever_the_spelling() {
    let test = OAuthTest::new().await;
    for owner in ["bob@here.example", "bob"] {
        for user in ["", "bob", "BOB@here.example"] {
            let logged_in = test.log_in(user, test.token(owner)).await.unwrap();
            assert_eq!(logged_in.address.to_string(), "bob@here.example");
        }
    }
}

#[tokio::test]
async fn a_token_is_refused_for_other_accounts() {
    let test = OAuthTest::new().await;
    let wrong = async |user, owner| {
        let refused = test.log_in(user, test.token(owner)).await;
        refused.unwrap_err()
    };
    let another = "the token belongs to another account";
    assert_eq!(wrong("carol", "bob").await, another);
    assert_eq!(wrong("no address at all", "bob").await, another);
    assert_eq!(wrong("", "unknown").await, "no such account");
    assert_eq!(wrong("", "dave").await, "account is disabled");
    let slept = test.node.clock.slept.lock().clone();
    assert!(slept.len() == 4 && slept.iter().all(|slept| *slept >= Duration::from_secs(1)));
}

/// A device may still have the old name, but a token for an alias is no proof of its account.
#[tokio::test]
async fn a_token_needs_the_address_of_the_account_and_the_name_beside_it_may_be_an_alias() {
    let test = OAuthTest::new().await;
    let (old, bob) = (address("old@here.example"), address("bob@here.example"));
    let added = test.node.administration.add_alias(&old, vec![bob]).await;
    added.unwrap();
    let logged_in = test.log_in("old", test.token("bob")).await.unwrap();
    assert_eq!(logged_in.address.to_string(), "bob@here.example");
    for user in ["", "old", "bob"] {
        let refused = test.log_in(user, test.token("old")).await;
        assert_eq!(refused.unwrap_err(), "no such account", "{user:?}");
    }
}

/// A device that sends an expired token again and again is no attacker.
#[tokio::test]
async fn the_same_wrong_token_counts_once() {
    let test = OAuthTest::new().await;
    let try_out = async |text: &str| {
        let refused = test.log_in("bob", Secret::new(text.to_owned())).await;
        assert_eq!(refused.unwrap_err(), "it is not a token");
    };
    for text in ["a.b.c", "a.b.c", "a.b.d"] {
        try_out(text).await;
    }
    let slept = test.node.clock.slept.lock().clone();
    assert_eq!(slept[0], slept[1], "the same again is no new guess");
    assert!(slept[2] > slept[1], "another one is");
}

#[tokio::test]
async fn tokens_are_refused_where_no_issuer_is_configured() {
    let test = OAuthTest::new().await;
    let elsewhere = TestNode::beside(&test.node);
    let refused = try_token(&elsewhere, "bob", test.token("bob")).await;
    assert_eq!(refused.unwrap_err(), "OAuth tokens are not configured");
}
