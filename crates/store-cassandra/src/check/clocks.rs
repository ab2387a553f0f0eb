//! Checks how far the clocks of the Cassandra nodes are from each other, and from this machine's.

use super::Finding;
use super::nodes::NodeAnswer;

/// From this many milliseconds on, Cassandra's own advice is to look at the clock.
const WARNING_OFFSET_MILLIS: i64 = 100;

/// A node drops a write that was sent this many milliseconds ago by its own clock
/// (`write_request_timeout`), so it gets nothing from nodes that are as far behind.
const WRITE_TIMEOUT_MILLIS: i64 = 2000;

/// Message IDs are times: nothing here works with clocks that are wrong by this many milliseconds.
const FAILURE_OFFSET_MILLIS: i64 = 3_600_000;

const REMEDY: &str = "synchronize the clocks of all nodes and of this machine with NTP";

pub(super) fn findings(answers: &[&NodeAnswer]) -> Vec<Finding> {
    let against_this_machine = answers.iter().map(|answer| against_this_machine(answer));
    against_this_machine.chain(between_nodes(answers)).collect()
}

fn against_this_machine(answer: &NodeAnswer) -> Finding {
    let NodeAnswer {
        address,
        ahead,
        doubt,
        ..
    } = answer;
    let found = format!("{ahead:+} ms from this machine (accuracy {doubt} ms)");
    let surely = ahead.abs() - doubt;
    if surely >= FAILURE_OFFSET_MILLIS {
        Finding::failure(address, found, REMEDY)
    } else if surely >= WARNING_OFFSET_MILLIS {
        Finding::warning(address, found, REMEDY)
    } else {
        Finding::ok(address, found)
    }
}

/// The node whose clock is furthest ahead drops what the one furthest behind sends.
fn between_nodes(answers: &[&NodeAnswer]) -> Option<Finding> {
    let first = answers.iter().max_by_key(|answer| answer.ahead)?;
    let last = answers.iter().min_by_key(|answer| answer.ahead)?;
    let apart = first.ahead - last.ahead;
    (apart - first.doubt - last.doubt >= WRITE_TIMEOUT_MILLIS).then(|| {
        let found = format!(
            "{apart} ms ahead of {}, so it drops writes and hints from that node",
            last.address
        );
        Finding::failure(&first.address, found, REMEDY)
    })
}

#[cfg(test)]
mod tests {
    use super::super::State;
    use super::super::nodes::tests::node;
    use super::*;

    fn ahead(address: &str, ahead: i64, doubt: i64) -> NodeAnswer {
        let mut answer = node(address, &[]);
        (answer.ahead, answer.doubt) = (ahead, doubt);
        answer
    }

    #[test]
    fn a_clock_is_judged_by_its_deviation_less_the_measuring_error() {
        for (by, doubt, expected) in [
            (99, 1, State::Ok),
            (150, 60, State::Ok),
            (-150, 5, State::Warning),
            (4_000_000, 5, State::Failed),
        ] {
            assert_eq!(
                against_this_machine(&ahead("a", by, doubt)).state,
                expected,
                "{by}"
            );
        }
    }

    #[test]
    fn a_node_that_drops_what_others_send_breaks_a_promise() {
        let states = |nodes: [NodeAnswer; 3]| {
            let answers: Vec<_> = nodes.iter().collect();
            let found = findings(&answers).into_iter();
            found.map(|finding| finding.state).collect::<Vec<_>>()
        };
        let [ok, warning, failure] = [State::Ok, State::Warning, State::Failed];
        let one_ahead = [ahead("a", 0, 5), ahead("b", 2100, 5), ahead("c", 3, 5)];
        assert_eq!(states(one_ahead), [ok, warning, ok, failure]);
        let not_surely = [ahead("a", 0, 60), ahead("b", 2100, 60), ahead("c", 0, 60)];
        assert_eq!(states(not_surely), [ok, warning, ok]);
        // Only the clock of this machine is wrong.
        let all = [
            ahead("a", 3000, 5),
            ahead("b", 3000, 5),
            ahead("c", 3001, 5),
        ];
        assert_eq!(states(all), [warning; 3]);
    }
}
