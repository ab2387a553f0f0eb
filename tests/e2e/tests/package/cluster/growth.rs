//! The life of a cluster under mail: one node, three nodes, three replicas, a dead node replaced, a
//! second data center, and the first one lost.

use super::judge::{Judge, Server};
use super::site::{CHANGING_RING, SETUP_PAGE, Site, procedure};
use crate::setup::SETUP;

/// The number of the only Cassandra node in the second data center.
const NEW_NODE: u32 = 4;

/// The driver routes to new replicas after a minute at the latest.
const WAIT_FOR_DRIVER: &str = "sleep 65";

const SHOW_SETTINGS: &str = "cassmail domain list --json; cassmail alias list --json";

/// The listeners of [`Server::Second`].
const SECOND_LISTENERS: &str = "\
[admin]
metrics_listen = '127.0.0.1:2080'
[[listener]]
name = 'mx'
role = 'mx'
addresses = ['127.0.0.1:2025']
[[listener]]
name = 'pop3s'
role = 'pop3s'
addresses = ['127.0.0.1:2995']
";

const ASK_SECOND_IF_READY: &str = "curl --silent --write-out %{http_code} 127.0.0.1:2080/readyz";

#[test]
fn a_cluster_that_grows_as_the_manual_says_gives_no_wrong_answer() {
    let Some(site) = Site::start(&format!("1x1 {CHANGING_RING}")) else {
        return;
    };
    let mut life = Life::with_three_nodes(&site);

    for replicas in ["'dc1': 2", "'dc1': 3"] {
        life.follow("Raise the replicas", replicas);
    }
    life.replace_dead_node();

    life.start_new_node();
    life.follow("Add a data center", "'dc1': 3, 'dc2': 1");
    life.set_up_second_server();
    life.lose_first_data_center();
}

#[test]
fn an_impatient_operator_costs_time_but_no_mail() {
    let Some(site) = Site::start(&format!("1x1 {CHANGING_RING}")) else {
        return;
    };
    let mut life = Life::with_three_nodes(&site);

    life.judge.spare(|| alter_mail_keyspace(&site, "'dc1': 3"));
    life.visit_now_and_later();
    site.wait_for("cassmail status", "mail there stops while any");
    assert_refused(&site, "cassmail store confirm-replicas", "only 0 %");
    assert_refused(&site, "cassmail scrub", "has to wait");
    life.alter_keyspaces("Raise the replicas", "'dc1': 3");
    life.run_commands("Raise the replicas");
    life.replace_dead_node();

    // The roles have arrived in the new data center, and the mail has not.
    life.start_new_node();
    life.alter_keyspaces("Add a data center", "'dc1': 3, 'dc2': 1");
    site.typed(&format!(
        "lab nodetool {NEW_NODE} repair --full system_auth; sleep 5"
    ));
    life.set_up_second_server();
    site.typed("on-second-server cassmail store init");
    assert_refused(
        &site,
        "on-second-server cassmail domain add clinic.example",
        "already",
    );
    site.wait_for(ASK_SECOND_IF_READY, "503");
    site.wait_for("on-second-server cassmail status", "nodetool rebuild");
    assert!(life.judge.visit(Server::Second).contains("451"));
    life.visit_now_and_later();

    life.run_commands("Add a data center");
    life.lose_first_data_center();
}

#[test]
fn replicas_that_were_dropped_count_only_after_another_repair() {
    let lifted_limit = "--yaml 'minimum_replication_factor_fail_threshold: -1'";
    let Some(site) = Site::start(&format!("1x3 {lifted_limit}")) else {
        return;
    };
    let mut life = Life::begin(&site, vec![1, 2, 3]);
    life.follow("Lower the replicas", "'dc1': 2");

    alter_mail_keyspace(&site, "'dc1': 1");
    let record = "lab cql 1 \"SELECT comment FROM system_schema.tables
        WHERE keyspace_name = 'cassmail' AND table_name = 'replica_record'\"";
    site.wait_for(record, "[2,1]");
    site.typed("for node in 1 2 3; do lab nodetool $node cleanup cassmail; done");

    life.judge.spare(|| alter_mail_keyspace(&site, "'dc1': 3"));
    life.judge.stop_load();
    site.typed("systemctl restart cassmail");
    site.wait_until_mail_flows();
    life.judge.visit_all(Server::First);

    // Mail needs all nodes now, so the confirmation must not.
    life.alter_keyspaces("Raise the replicas", "'dc1': 3");
    site.typed("lab kill 3");
    site.wait_for("cassmail status", "all are needed until");
    site.typed("cassmail store confirm-replicas --force");
    site.wait_until_mail_flows();
}

struct Life<'a> {
    site: &'a Site,
    judge: Judge<'a>,
    /// The numbers of the living Cassandra nodes.
    nodes: Vec<u32>,
    /// The output of [`SHOW_SETTINGS`] before the first change.
    settings: String,
}

impl<'a> Life<'a> {
    fn begin(site: &'a Site, nodes: Vec<u32>) -> Self {
        site.typed("lab cql 1 'ALTER ROLE cassandra WITH LOGIN = false'");
        site.follow(SETUP_PAGE, "The first server");
        let judge = Judge::start(site, 14);
        site.typed(
            "cassmail domain set clinic.example --self-service off --keep-days none
            cassmail alias add desk@clinic.example user9@clinic.example",
        );

        Self {
            site,
            judge,
            nodes,
            settings: site.typed(SHOW_SETTINGS),
        }
    }

    fn with_three_nodes(site: &'a Site) -> Self {
        let mut life = Self::begin(site, vec![1]);
        for node in [2, 3] {
            site.typed("lab add dc1");
            life.run_commands("Add a Cassandra node");
            life.nodes.push(node);
        }
        life.judge.visit(Server::First);
        life
    }

    /// Follows a procedure with these replicas, and judges the time before its repair and after it.
    fn follow(&mut self, heading: &str, replicas: &str) {
        self.alter_keyspaces(heading, replicas);
        self.visit_now_and_later();
        self.site
            .wait_for("cassmail status", "store confirm-replicas");

        self.run_commands(heading);
        self.judge.visit(Server::First);
    }

    /// Runs the statements of a procedure, with these replicas.
    fn alter_keyspaces(&self, heading: &str, replicas: &str) {
        for line in procedure(heading) {
            if let Some((start, _)) = line.split_once("'dc") {
                self.site.typed(&format!(
                    "lab cql {} \"{start}{replicas}}}\"",
                    self.nodes[0]
                ));
            }
        }
    }

    /// Runs the commands of a procedure, each on the nodes for which it is meant.
    fn run_commands(&self, heading: &str) {
        for line in procedure(heading) {
            let nodes = match line.split(' ').nth(1) {
                Some("KEYSPACE") => continue,
                Some("rebuild") => &[NEW_NODE],
                Some("cassmail") => &self.nodes[..1],
                _ => &self.nodes,
            };
            for &node in nodes {
                self.site.go_to(node);
                let prefix = if self.nodes == [NEW_NODE] {
                    "on-second-server"
                } else {
                    ""
                };
                self.site.typed(&format!("{prefix} {line}"));
            }
        }
    }

    fn visit_now_and_later(&mut self) {
        self.judge.visit(Server::First);
        self.site.typed(WAIT_FOR_DRIVER);
        self.judge.visit(Server::First);
    }

    fn replace_dead_node(&mut self) {
        self.site.typed("lab replace 3");
        self.judge.visit(Server::First);
        self.site.typed("lab nodetool 3 repair --full cassmail");
    }

    fn start_new_node(&mut self) {
        self.site.typed("lab add dc2");
        self.nodes.push(NEW_NODE);
    }

    fn set_up_second_server(&self) {
        self.site.typed(&format!(
            "mkdir /run/second; cp -a /etc/cassmail /run/second/etc; rm /run/second/etc/*.toml
            install -d -m 750 -o cassmail -g cassmail /run/second/lib
            on-second-server sh -c \"{SETUP} --cassandra 127.0.237.{NEW_NODE} --no-start\"
            sed -i '/^..listener/,$ d' /run/second/etc/cassmail.toml"
        ));
        self.site
            .append("/run/second/etc/cassmail.toml", SECOND_LISTENERS);
        self.site.typed(
            "setsid on-second-server runuser -u cassmail -- \
             cassmail --config /etc/cassmail/cassmail.toml serve \
             > /run/second/log 2>&1 < /dev/null & sleep 1",
        );
        self.site
            .wait_for("cat /run/second/log; ss -ltn", "127.0.0.1:2995 ");
    }

    fn lose_first_data_center(mut self) {
        const HEADING: &str = "Remove a data center that is lost";
        let site = self.site;
        site.wait_for(ASK_SECOND_IF_READY, "200");
        self.judge.visit(Server::Second);
        self.judge.stop_load();
        self.judge.start_load(Server::Second);

        site.typed("kill -9 $(cat /run/cassmail.pid); lab kill dc1");
        self.nodes = vec![NEW_NODE];
        site.go_to(NEW_NODE);
        site.wait_for("nodetool status | grep -c ^DN", "3");
        self.judge.visit(Server::Second);

        for id in site
            .typed("nodetool status | awk '/^DN/ { print $(NF - 1) }'")
            .lines()
        {
            site.typed(&format!("nodetool removenode {id}"));
        }
        self.alter_keyspaces(HEADING, "'dc2': 1");
        self.run_commands(HEADING);

        site.wait_for(ASK_SECOND_IF_READY, "ready\n200");
        self.judge.stop_load();
        self.judge.visit_all(Server::Second);
        site.typed("on-second-server cassmail scrub");
        let settings = site.typed(&format!("on-second-server sh -c '{SHOW_SETTINGS}'"));
        assert_eq!(settings, self.settings);
    }
}

fn alter_mail_keyspace(site: &Site, replicas: &str) {
    let replication = format!("{{'class': 'NetworkTopologyStrategy', {replicas}}}");
    site.typed(&format!(
        "lab cql 1 \"ALTER KEYSPACE cassmail WITH replication = {replication}\""
    ));
}

#[track_caller]
fn assert_refused(site: &Site, command: &str, reason: &str) {
    let result = site.run(command);
    assert!(
        !result.status.success() && result.stderr.contains(reason),
        "{result:?}"
    );
}
