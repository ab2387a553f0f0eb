//! The minimum length of the passwords of accounts.

use crate::directory::ALONE;
use crate::run::run_with;

#[test]
fn a_short_password_is_accepted_with_a_warning_unless_a_minimum_is_set() {
    let server = ALONE.furnished();
    let with_minimum = |minimum: &str, verb: &str, address: &str| {
        let mut command = server.command(&["account", verb, address, "--password-stdin"]);
        command.env("CASSMAIL_LOGIN__MIN_PASSWORD_LENGTH", minimum);
        run_with(&mut command, b"k7Rq2w\n")
    };
    let warning = "warning: 1 password has fewer than 8 characters";
    for verb in ["add", "password"] {
        let refused = with_minimum("8", verb, "ann@here.example");
        let warned = with_minimum("", verb, "ann@here.example");
        let allowed = with_minimum("6", verb, "ben@here.example");
        assert!(refused.error(1).contains("at least 8 characters"));
        assert_eq!((warned.done(), allowed.done()), ("", ""));
        assert!(warned.stderr.contains(warning), "{warned:?}");
        assert!(!allowed.stderr.contains(warning), "{allowed:?}");
    }
}
