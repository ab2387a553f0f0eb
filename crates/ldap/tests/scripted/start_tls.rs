//! Before TLS, anybody on the path can answer in place of the server.

use std::time::Duration;

use crate::messages::{EXTENDED, accepted_login, nested, result, success};
use crate::server::{Ending, PASSWORD, SERVICE_PASSWORD, ScriptedServer};

#[tokio::test]
async fn no_password_is_sent_unless_tls_has_started() {
    let server = ScriptedServer::with_start_tls().await;
    let go_ahead = success(1, EXTENDED);
    let login = accepted_login().concat();

    for (first_answer, words) in [
        (result(1, EXTENDED, 2, "unsupported"), "StartTLS failed"),
        (result(1, EXTENDED, 10, "referral"), "StartTLS failed"),
        (go_ahead.clone(), "does not answer with TLS"),
        (
            [go_ahead, login.clone()].concat(),
            "does not answer with TLS",
        ),
        (nested(40), "server"),
        (nested(100_000), "server"),
    ] {
        let (answer, sent) = server.check(PASSWORD, &[first_answer, login.clone()]).await;

        let error = answer.unwrap_err().to_string();
        assert!(error.contains(words), "{words}: {error}");
        assert!(!sent.contains(SERVICE_PASSWORD) && !sent.contains(PASSWORD));
    }
}

#[tokio::test]
async fn silence_before_or_in_the_handshake_ends_at_the_timeout() {
    let mut server = ScriptedServer::with_start_tls().await;
    server.ending = Ending::Silence(Duration::from_secs(5));

    for answers in [vec![], vec![success(1, EXTENDED)]] {
        let (answer, _) = server.check(PASSWORD, &answers).await;
        assert_eq!(
            answer.unwrap_err().to_string(),
            "no answer within 5 seconds"
        );
    }
}
