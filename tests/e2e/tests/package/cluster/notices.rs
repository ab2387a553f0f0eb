//! Three servers tell of one dead Cassandra node.

use super::site::{SETUP_PAGE, Site};
use crate::notices::{MPOP, fetch_until};

/// Starts two more servers with the configuration of the first, and with ports of their own.
const MORE_SERVERS: &str = r#"
export TEST_PERIOD_DIVISOR=$(cat /run/wants-notices)
for number in 2 3; do
    file=/etc/cassmail/mx$number.toml
    sed -e "s/^hostname.*/hostname = 'mx$number.clinic.example'/" \
        -e "s/cassmail-data/data-$number/" -e '/^..listener/,$ d' \
        /etc/cassmail/cassmail.toml > $file
    printf '%s\n' '[[listener]]' "name = 'mx'" "role = 'mx'" \
        "addresses = ['127.0.0.1:${number}025']" >> $file
    setsid runuser -u cassmail -- cassmail --config $file serve \
        > /run/mx$number.log 2>&1 < /dev/null &
done
sleep 1
"#;

#[test]
fn three_servers_report_a_dead_cassandra_node_once() {
    let Some(site) = Site::start("1x3") else {
        return;
    };
    site.typed("echo 6 > /run/wants-notices");
    site.follow(SETUP_PAGE, "The first server");
    site.typed(MORE_SERVERS);
    site.wait_for("cassmail cluster | grep -c '^node.*alive'", "3");

    site.typed("lab kill 2");
    let sentence = "Now: 1 Cassandra node is down or cut off.";
    let mut notices = fetch_until(&site, &[sentence, "127.0.237.2"]);

    // Each server has its turn after the pause between two notices: 300 s, divided.
    notices += &site.typed(&format!("sleep 55; {MPOP}"));
    assert_eq!(notices.matches(sentence).count(), 1, "{notices}");
    assert!(notices.contains("mail.clinic.example, mx2.clinic.example, mx3.clinic.example"));
}
