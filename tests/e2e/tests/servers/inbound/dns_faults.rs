//! Mail arrives while the DNS fails, even under `enforce`.

use super::scene::{
    ANN, BANK, BOB, ENFORCE, NAMELESS, WAIT, assert_has, assert_unmarked, in_scene, message,
};

const ALERT: &str = "no name server answers";

#[test]
fn mail_arrives_unmarked_while_the_resolver_is_silent() {
    in_scene(&[], ENFORCE, |scene| {
        let honest = scene.signed(&message(ANN, BOB, "Hello", "Text"));
        scene.names.signal_resolver("STOP");
        for client in [BANK, NAMELESS] {
            let unchecked = scene.delivered(client, ANN, &honest);
            assert_has(
                &unchecked,
                &["spf=temperror", "dkim=temperror", "dmarc=temperror"],
            );
            assert_unmarked(&unchecked);
        }
        assert_has(&scene.status(), &[ALERT]);

        scene.names.signal_resolver("CONT");
        WAIT.until_some("recovery", || {
            (!scene.status().contains(ALERT)).then_some(())
        });
        assert_has(&scene.delivered(BANK, ANN, &honest), &["dmarc=pass"]);
    });
}

#[test]
fn mail_is_never_refused_while_the_resolver_reaches_no_authority() {
    in_scene(&[], ENFORCE, |scene| {
        let unsigned = message(ANN, BOB, "Hello", "Text");
        assert_has(&scene.delivered(BANK, ANN, &unsigned), &["dmarc=pass"]);
        scene.names.end_authority();

        // The policy is cached, but not the key that could confirm the author.
        let reply = scene.send(NAMELESS, ANN, &scene.signed(&unsigned));
        assert_has(&reply, &["451 4."]);
        let sender = "eve@unknown.example";
        let unchecked = scene.delivered(NAMELESS, sender, &message(sender, BOB, "Hello", "Text"));
        assert_has(&unchecked, &["spf=temperror", "dmarc=temperror"]);
        assert_unmarked(&unchecked);
    });
}
