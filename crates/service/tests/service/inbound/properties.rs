//! What holds for all senders, evidence, entries and recipients, on cases that a seed chooses.

use cassmail_mail::Random;
use cassmail_service::InboundMode::{self, Enforce, Mark};
use cassmail_service::administration::mail::RuleAuthor::{self, Administrator, User};
use cassmail_store::sets::Access::{self, Allow, Block};

use super::entries::set_by;
use super::filter::rspamd;
use super::trace::affected;
use super::{
    BACKUP, BOB, CAROL, LIST, LISTED, NAMELESS, PLAIN, SHOP, checking_beside, last_mark, message,
    send,
};
use crate::forwarding_accounts::forward;
use crate::node::{TestNode, address};
use crate::remote::{outbound_node, queued};

const CASES: u64 = 150;

const DESK: &str = "desk@here.example";
const BOSS: &str = "boss@here.example";
const CLIENTS: [&str; 8] = [
    SHOP,
    LIST,
    LISTED,
    LISTED,
    NAMELESS,
    BACKUP,
    "10.0.0.7",
    "127.0.0.1",
];
const SENDERS: [&str; 6] = [
    "a@shop.example",
    "a@list.example",
    "a@plain.example",
    "a@careful.example",
    "a@lame.example",
    BOSS,
];

/// The actions of rspamd, from the mildest.
const ACTIONS: [&str; 3] = ["no action", "add header", "quarantine"];

/// What Bob gets, from the mildest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fate {
    Plain,
    Greylisted,
    Marked,
    Deferred,
    Refused,
}

#[derive(Debug, Clone)]
struct Case {
    mode: InboundMode,
    client: &'static str,
    sender: &'static str,
    header: String,
    action: usize,
    has_block_list: bool,
    entry: Option<Entry>,
    to: &'static [&'static str],
}

type Entry = (RuleAuthor, Access, &'static str);

fn pick<T: Copy>(random: &mut Random, items: &[T]) -> T {
    *random.choose(items).unwrap()
}

fn any_entry(random: &mut Random) -> Entry {
    let sender = pick(random, &SENDERS);
    let pattern = pick(random, &[sender, sender.split_once('@').unwrap().1]);
    (
        pick(random, &[User, Administrator]),
        pick(random, &[Allow, Block]),
        pattern,
    )
}

impl Case {
    fn new(random: &mut Random) -> Self {
        let author = pick(random, &SENDERS);
        let other = pick(random, &SENDERS);
        let entry = any_entry(random);
        let client = pick(random, &CLIENTS);
        let proved = if client == LIST {
            "a@list.example"
        } else {
            "a@shop.example"
        };

        Self {
            mode: pick(random, &[Mark, Enforce, Enforce]),
            client,
            sender: pick(random, &[author, author, proved, proved, other, ""]),
            header: [
                author,
                pick(random, &["", "", "\r\nList-Id: <list.example>"]),
            ]
            .concat(),
            action: pick(random, &[0, 0, 1, 1, 2]),
            has_block_list: pick(random, &[true, true, false]),
            entry: pick(random, &[None, Some(entry)]),
            to: &[BOB],
        }
    }

    async fn node(&self) -> TestNode {
        let node = checking_beside(&outbound_node().await, self.mode, |options| {
            options.rspamd = Some(rspamd(Some(ACTIONS[self.action]), ""));
            options.block_lists.retain(|_| self.has_block_list);
        });
        if let Some((author, access, pattern)) = self.entry {
            set_by(&node, author, BOB, access, pattern).await;
        }
        node.administration
            .add_alias(&address(DESK), vec![address(BOB), address(CAROL)])
            .await
            .unwrap();
        node
    }

    async fn fate_at(&self, node: &TestNode) -> Fate {
        let before = node.maildrop(BOB).await.len();
        let reply = send(
            node,
            (self.client, self.sender),
            self.to,
            &message(&self.header),
        )
        .await;

        match &reply[..9] {
            _ if node.maildrop(BOB).await.len() > before => {
                if last_mark(node, BOB).await == PLAIN {
                    Fate::Plain
                } else {
                    Fate::Marked
                }
            }
            "451 4.7.1" => Fate::Greylisted,
            "451 4.4.3" => Fate::Deferred,
            code if code.starts_with("550") => Fate::Refused,
            _ => panic!("{reply} {self:?}"),
        }
    }

    async fn fate(&self) -> Fate {
        self.fate_at(&self.node().await).await
    }
}

#[tokio::test]
async fn more_evidence_against_a_message_never_gives_a_milder_result() {
    for seed in 0..CASES {
        let random = &mut Random::new(seed);
        let case = Case::new(random);
        let mut worse = [case.clone(), case.clone(), case.clone()];
        worse[0].action = (case.action + 1).min(ACTIONS.len() - 1);
        worse[1].has_block_list = true;
        worse[2].header = format!(
            "{}, {}",
            pick(random, &["x@also.example", "x@careful.example"]),
            case.header
        );

        let before = case.fate().await;
        for worse in worse {
            let after = worse.fate().await;
            assert!(
                after >= before,
                "{before:?} for {case:?}\n{after:?} for {worse:?}"
            );
        }
    }
}

#[tokio::test]
async fn the_settings_of_one_recipient_take_no_message_from_another() {
    for seed in 0..CASES {
        let random = &mut Random::new(seed);
        let alone = Case::new(random);
        let node = alone.node().await;
        let expected = alone.fate().await;

        if let Some(keeps_copy) = pick(random, &[None, Some(true), Some(false)]) {
            forward(&node, CAROL, &["carol@far.example"], Some(keeps_copy)).await;
        }
        let (author, access, pattern) = any_entry(random);
        set_by(&node, author, CAROL, access, pattern).await;
        let case = Case {
            to: pick(random, &[&[DESK][..], &[BOB, CAROL], &[CAROL, BOB]]),
            ..alone
        };

        let fate = case.fate_at(&node).await;
        if matches!(expected, Fate::Plain | Fate::Marked) {
            assert_eq!(fate, expected, "{seed} {case:?}");
            let has_carol =
                !node.maildrop(CAROL).await.is_empty() || !queued(&node).await.is_empty();
            assert!(has_carol || access == Block, "{seed} {case:?}");
        }
    }
}

#[tokio::test]
async fn an_offered_entry_lets_the_message_through_and_no_forged_colleague() {
    let mut offers = 0;
    for seed in 0..2 * CASES {
        let case = Case::new(&mut Random::new(seed));
        let node = case.node().await;
        case.fate_at(&node).await;
        let Some(remedy) = affected(&node, BOB).await.pop().flatten() else {
            continue;
        };
        offers += 1;

        let forged = Case {
            header: BOSS.to_owned(),
            action: 0,
            ..case.clone()
        };
        set_by(&node, User, BOB, Allow, &remedy.to_string()).await;
        assert_eq!(case.fate_at(&node).await, Fate::Plain, "{remedy} {case:?}");
        if forged.fate().await != Fate::Plain {
            assert_ne!(
                forged.fate_at(&node).await,
                Fate::Plain,
                "{remedy} {case:?}"
            );
        }
    }
    assert!(offers > 20, "{offers}");
}
