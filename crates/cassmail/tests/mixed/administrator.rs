//! An administrator who changes one setting after the other, at nodes of any version.

use std::collections::BTreeMap;

use cassmail_testbed::{PASSWORD, Server};

/// Pairs of a command that changes a setting, and a command that shows the setting. `#` stands for
/// a new number. Each record has several settings here.
const CHANGES: [(&str, &str); 7] = [
    (
        "alias change team@set.example --add sam+#@set.example",
        "alias list",
    ),
    (
        "account app-password add sam@set.example #",
        "account app-password list sam@set.example",
    ),
    (
        "account senders sam@set.example --add #@far.example",
        "account senders sam@set.example",
    ),
    (
        "account quota set sam@set.example --messages #",
        "account quota show sam@set.example",
    ),
    (
        "account set sam@set.example --keep-days #",
        "account list --json",
    ),
    (
        "domain quota set set.example --messages #",
        "domain quota show set.example",
    ),
    ("alias add @set.example sam+#@set.example", "alias list"),
];

/// Number of commands at the start of [`CHANGES`] that add a member to a set. A set has to show
/// every value that was added; other settings show only their last value.
const SET_CHANGES: usize = 3;

/// The numbers that each setting has to show, by its place in [`CHANGES`].
pub(crate) struct Administrator {
    expected: BTreeMap<usize, Vec<String>>,
    changes: usize,
}

fn run(node: &Server, command: &str) -> String {
    node.answer(&command.split(' ').collect::<Vec<_>>(), "")
}

impl Administrator {
    pub(crate) fn beginning_on(node: &Server) -> Self {
        run(node, "domain add set.example");
        node.administer(
            &["account", "import", "-"],
            &format!("sam@set.example,{PASSWORD}\n"),
        );
        run(node, "alias add team@set.example sam@set.example");
        Self {
            expected: BTreeMap::new(),
            changes: 0,
        }
    }

    /// Changes each setting at each node, in turns. After each change the other node has them all.
    pub(crate) fn change_all(&mut self, mut nodes: [&Server; 2]) {
        for (place, (command, _)) in CHANGES.iter().enumerate().cycle().take(2 * CHANGES.len()) {
            self.changes += 1;
            let number = (7000 + self.changes).to_string();
            run(nodes[0], &command.replace('#', &number));

            let numbers = self.expected.entry(place).or_default();
            numbers.retain(|_| place < SET_CHANGES);
            numbers.push(number);

            self.check(nodes[1]);
            nodes.reverse();
        }
    }

    pub(crate) fn check(&self, node: &Server) {
        for (&place, numbers) in &self.expected {
            let shown = run(node, CHANGES[place].1);
            assert!(
                numbers.iter().all(|number| shown.contains(number)),
                "{numbers:?}: {shown}"
            );
        }
    }
}
