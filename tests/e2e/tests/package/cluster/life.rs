//! The steps in the life of a cluster, taken as the manual says, while a judge watches the mail.

use super::judge::{Judge, Server};
use super::site::{SETUP_PAGE, Site, procedure};
use crate::setup::SETUP;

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
[[listener]]
name = 'imaps'
role = 'imaps'
addresses = ['127.0.0.1:2993']
";

pub(super) const ASK_SECOND_IF_READY: &str =
    "curl --silent --write-out %{http_code} 127.0.0.1:2080/readyz";

pub(super) const SHOW_RECORD: &str = "lab cql 1 \"SELECT comment FROM system_schema.tables
    WHERE keyspace_name = 'cassmail' AND table_name = 'replica_record'\"";

pub(super) struct Life<'a> {
    site: &'a Site,
    pub(super) judge: Judge<'a>,
    /// The numbers of the living Cassandra nodes.
    nodes: Vec<u32>,
    /// The number of the node that was added last: the only one in the second data center.
    new_node: u32,
    /// The output of [`SHOW_SETTINGS`] before the first change.
    settings: String,
}

impl<'a> Life<'a> {
    pub(super) fn begin(site: &'a Site, nodes: Vec<u32>) -> Self {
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
            new_node: nodes.iter().copied().max().unwrap(),
            nodes,
            settings: site.typed(SHOW_SETTINGS),
        }
    }

    pub(super) fn with_three_nodes(site: &'a Site) -> Self {
        let mut life = Self::begin(site, vec![1]);
        for node in [2, 3] {
            site.typed("lab add dc1");
            life.run_commands("Add a Cassandra node");
            life.nodes.push(node);
            life.new_node = node;
        }
        life.judge.visit(Server::First);
        life
    }

    /// Follows a procedure with these replicas, and judges the time before its repair and after it.
    pub(super) fn follow(&mut self, heading: &str, replicas: &str) {
        self.alter_keyspaces(heading, replicas);
        self.visit_now_and_later();
        self.site
            .wait_for("cassmail status", "store confirm-replicas");

        self.run_commands(heading);
        self.judge.visit(Server::First);
    }

    /// Runs the statements of a procedure, with these replicas.
    pub(super) fn alter_keyspaces(&self, heading: &str, replicas: &str) {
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
    pub(super) fn run_commands(&self, heading: &str) {
        for line in procedure(heading) {
            let nodes = match line.split(' ').nth(1) {
                Some("KEYSPACE") => continue,
                Some("rebuild") => &[self.new_node],
                Some("cassmail") => &self.nodes[..1],
                _ => &self.nodes,
            };
            for &node in nodes {
                self.site.go_to(node);
                let has_first_center = self.nodes.contains(&1);
                let prefix = if has_first_center {
                    ""
                } else {
                    "on-second-server"
                };
                self.site.typed(&format!("{prefix} {line}"));
            }
        }
    }

    pub(super) fn visit_now_and_later(&mut self) {
        self.judge.visit(Server::First);
        self.site.typed(WAIT_FOR_DRIVER);
        self.judge.visit(Server::First);
    }

    pub(super) fn replace_dead_node(&mut self) {
        self.site.typed("lab replace 3");
        self.judge.visit(Server::First);
        self.site.typed("lab nodetool 3 repair --full cassmail");
    }

    pub(super) fn start_new_node(&mut self) {
        self.site.typed("lab add dc2");
        self.new_node += 1;
        self.nodes.push(self.new_node);
    }

    /// Lets cassmail log in to the new node, which still has no mail.
    pub(super) fn copy_roles_to_new_node(&self) {
        let node = self.new_node;
        self.site.typed(&format!(
            "lab nodetool {node} repair --full system_auth; sleep 5"
        ));
    }

    /// Destroys the second data center with its server, and removes its node from the ring.
    pub(super) fn lose_second_data_center(&mut self) {
        let lost_node = self.new_node;
        self.stop_second_server();
        self.site.typed(&format!("lab destroy {lost_node}"));
        self.nodes.retain(|node| *node != lost_node);

        self.site.go_to(self.nodes[0]);
        self.remove_dead_nodes(1);
    }

    fn remove_dead_nodes(&self, count: u32) {
        let site = self.site;
        site.wait_for("nodetool status | grep -c ^DN", &count.to_string());
        for id in site
            .typed("nodetool status | awk '/^DN/ { print $(NF - 1) }'")
            .lines()
        {
            site.typed(&format!("nodetool removenode {id}"));
        }
    }

    pub(super) fn set_up_second_server(&self) {
        let node = self.new_node;
        self.site.typed(&format!(
            "rm -rf /run/second; mkdir /run/second
            cp -a /etc/cassmail /run/second/etc; rm /run/second/etc/*.toml
            install -d -m 750 -o cassmail -g cassmail /run/second/lib
            on-second-server sh -c \"{SETUP} --cassandra 127.0.237.{node} --no-start\"
            sed -i '/^..listener/,$ d' /run/second/etc/cassmail.toml"
        ));
        self.site
            .append("/run/second/etc/cassmail.toml", SECOND_LISTENERS);
        self.start_second_server();
    }

    pub(super) fn start_second_server(&self) {
        self.site.typed(
            "setsid on-second-server setpriv --reuid cassmail --regid cassmail --init-groups \
             cassmail --config /etc/cassmail/cassmail.toml serve \
             > /run/second/log 2>&1 < /dev/null & echo $! > /run/second/pid; sleep 1",
        );
        self.site
            .wait_for("cat /run/second/log; ss -ltn", "127.0.0.1:2995 ");
    }

    pub(super) fn stop_second_server(&self) {
        self.site.typed("kill -9 $(cat /run/second/pid)");
    }

    pub(super) fn lose_first_data_center(mut self) {
        const HEADING: &str = "Remove a data center that is lost";
        let site = self.site;
        site.wait_for(ASK_SECOND_IF_READY, "200");
        self.judge.visit(Server::Second);
        self.judge.stop_load();
        self.judge.start_load(Server::Second);

        site.typed("kill -9 $(cat /run/cassmail.pid); lab kill dc1");
        self.nodes = vec![self.new_node];
        site.go_to(self.new_node);
        site.wait_for("nodetool status | grep -c ^DN", "3");
        self.judge.visit(Server::Second);

        self.remove_dead_nodes(3);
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

pub(super) fn alter_mail_keyspace(site: &Site, replicas: &str) {
    let replication = format!("{{'class': 'NetworkTopologyStrategy', {replicas}}}");
    site.typed(&format!(
        "lab cql 1 \"ALTER KEYSPACE cassmail WITH replication = {replication}\""
    ));
}

#[track_caller]
pub(super) fn assert_refused(site: &Site, command: &str, reason: &str) {
    let result = site.run(command);
    assert!(
        !result.status.success() && result.stderr.contains(reason),
        "{result:?}"
    );
}
