//! What the checks cost: CPU beside Postfix with rspamd, and memory.
//!
//! The figures of the manual come from a release build, with `CASSMAIL_MEASURE=1`.

use std::fs;
use std::net::Ipv4Addr;
use std::thread;

use cassmail_testbed::{
    Conversation, EnclosedProgram, Maildrop, Port, letter, say, settings, stuffed,
};

use super::postfix::PostfixHost;
use super::rspamd::start_for_senders;
use super::scene::{ANN, BANK, BOB, SCHOOL, WAIT, assert_has, in_scene};

/// The clients that send at once while CPU is measured.
const CLIENTS: u32 = 10;
const ROUNDS: usize = 5;

const NO_RATE_LIMITS: &str = "messages_per_source_and_minute = 1000000\n\
                              recipients_per_source_and_minute = 1000000\n[login]";

const WITH_RSPAMD: [&str; 3] = [
    "smtpd_milters=inet:127.0.0.1:11332",
    "virtual_alias_maps=inline:{bob@here.example=inbox@school.example}",
    "virtual_alias_domains=here.example",
];

const RESULTS: [&str; 3] = ["spf=pass", "dkim=pass", "dmarc=pass"];

#[test]
fn cpu_for_a_signed_message_is_measured_beside_postfix_with_rspamd() {
    in_scene(&["postfix", "rspamd"], "", |scene| {
        let file = scene.server.folder().join("cassmail.toml");
        let text = fs::read_to_string(&file).expect("there is a configuration");
        fs::write(file, text.replace("[login]", NO_RATE_LIMITS)).expect("free disk space");
        scene.server.start_again_after(std::time::Duration::ZERO);
        let rspamd = start_for_senders(scene);
        let postfix = PostfixHost::start(scene, "school.example", SCHOOL, &WITH_RSPAMD);
        let message = scene.signed(&letter(ANN, "cost", 10 * 1024, 1));
        assert_has(&scene.delivered(BANK, ANN, &message), &RESULTS);
        postfix.receive(BANK, [ANN, BOB], &message);
        assert_has(&String::from_utf8_lossy(&postfix.first_message()), &RESULTS);

        let wire = stuffed(&message);
        let each = if settings::is_measuring() { 1000 } else { 10 };
        let own = || {
            let stat = fs::read_to_string(format!("/proc/{}/stat", scene.server.process().id()));
            cpu_milliseconds(&stat.expect("the server runs"))
        };
        let peers = || {
            let queue = || postfix.program.run(&["postqueue", "-j"]).stdout;
            WAIT.until("empty queue", || queue().is_empty());
            cpu_of(&postfix.program) + cpu_of(&rspamd)
        };
        let cost = |client, port, each: u32, cpu: &dyn Fn() -> f64| {
            let before = cpu();
            send_at_once(CLIENTS, (client, port), each, &wire);
            (cpu() - before) / f64::from(CLIENTS * each)
        };
        let port = scene.server.port(Port::Mx);
        let rounds = [(); ROUNDS].map(|()| {
            [
                cost(Ipv4Addr::LOCALHOST, port, each, &own),
                cost(BANK, port, each, &own),
                cost(BANK, postfix.port, each / 5, &peers),
            ]
        });
        let names = [
            "cassmail, unchecked",
            "cassmail, checked",
            "Postfix with rspamd",
        ];
        for (index, name) in names.iter().enumerate() {
            let mut costs = rounds.map(|round| round[index]);
            costs.sort_by(f64::total_cmp);
            let [least, _, median, _, most] = costs;
            say(&format!(
                "{name}: {median:.3} ms of CPU for a message ({least:.3} to {most:.3})"
            ));
        }
    });
}

#[test]
fn large_messages_do_not_wait_in_memory() {
    in_scene(&[], "", |scene| {
        let clients = if settings::is_measuring() { 100 } else { 10 };
        let message = scene.signed(&letter(ANN, "large", 25_000_000, 1));
        let port = scene.server.port(Port::Mx);
        send_at_once(clients, (BANK, port), 1, &stuffed(&message));
        let peak = scene.server.process().peak().expect("it runs") / (1024 * 1024);
        say(&format!("{clients} messages of 25 MB at once: {peak} MiB"));
        assert!(peak <= 200);
        let mut maildrop = Maildrop::open(scene.server.port(Port::Pop3), BOB).expect("a login");
        assert_eq!(
            u32::try_from(maildrop.sizes().expect("a list").len()),
            Ok(clients)
        );
        let first = maildrop.retrieve(1).expect("a message");
        assert!(first.ends_with(&message));
        assert_has(&String::from_utf8_lossy(&first[..1000]), &RESULTS);
    });
}

/// Each of the clients sends `each` copies on one connection.
fn send_at_once(clients: u32, (address, port): (Ipv4Addr, u16), each: u32, wire: &[u8]) {
    let (from, to) = (format!("<{ANN}>"), format!("<{BOB}>"));
    let send = || {
        let mut conversation = Conversation::open_from(address, port).expect("a greeting");
        for _ in 0..each {
            let reply = conversation.hand_over(&from, &to, wire);
            assert_has(&reply.expect("a reply"), &["250 2.0.0"]);
        }
    };
    thread::scope(|scope| (0..clients).for_each(|_| drop(scope.spawn(send))));
}

/// Of all programs of an enclosure.
fn cpu_of(program: &EnclosedProgram) -> f64 {
    let stats = program.run(&["sh", "-c", "cat /proc/[0-9]*/stat"]);
    cpu_milliseconds(&stats.text())
}

/// The sum of the times of processes and their ended children, in lines of `/proc/PID/stat`.
fn cpu_milliseconds(stats: &str) -> f64 {
    const TICK: f64 = 10.0;
    let fields = stats.lines().filter_map(|line| line.rsplit_once(") "));
    let times = fields.flat_map(|(_, fields)| fields.split(' ').skip(11).take(4));
    times
        .map(|ticks| TICK * ticks.parse::<f64>().expect("a number"))
        .sum()
}
