//! Thunderbird finds the settings of an account.

use std::fs;

use cassmail_testbed::PASSWORD;

use super::scene::{BOB, NAME_SERVER, in_scene};
use crate::inbound::scene::assert_has;
use crate::skip::installed;
use crate::thunderbird::Thunderbird;

#[test]
fn thunderbird_sets_up_an_account_from_address_and_password_and_sends_and_fetches() {
    let Some(layers) = installed("thunderbird") else {
        return;
    };
    in_scene(|scene| {
        let thunderbird = Thunderbird::new(layers, &scene.path(""));
        let resolver = format!("nameserver {NAME_SERVER}\n");
        thunderbird.enclosure.write("/etc/resolv.conf", &resolver);
        let authority = fs::read_to_string(scene.authority()).expect("the scene has it");
        let steps = ["send to self", "fetch", "list subjects"];
        assert_eq!(
            thunderbird.sets_up(BOB, PASSWORD, &authority, &steps),
            [0, 1, 1]
        );
        assert_eq!(thunderbird.subjects(), "Note to self");
        assert_has(
            &scene.first_message(),
            &["with ESMTPSA", "User-Agent: Mozilla Thunderbird"],
        );
    });
}

/// RFC 6186 3.3, RFC 8314 5.1.
#[test]
fn the_proposed_records_are_found_in_a_real_name_server() {
    in_scene(|scene| {
        let expected = "present\tMX\there.example\t10 mx.here.example.\n\
            present\tCNAME\tautoconfig.here.example\tmx.here.example.\n\
            present\tCNAME\tmta-sts.here.example\tmx.here.example.\n\
            present\tSRV\t_pop3s._tcp.here.example\t0 1 1995 mx.here.example.\n\
            present\tSRV\t_submissions._tcp.here.example\t0 1 1465 mx.here.example.\n";
        assert_eq!(scene.records(), expected);
    });
}
