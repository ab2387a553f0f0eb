//! The table of settings.

use super::figures::{Figures, Turns};
use crate::bench::report::Table;
use crate::bench::spread::Spread;

/// Compares each variant with the first one, the recommendation, of the same round. A round has the
/// turns of the variants in the order of `names`.
pub(super) fn settings(names: &[&str], rounds: &[Vec<Turns>]) -> Table {
    let mut table = Table::new(&[
        "setting",
        "CPU per mail, times",
        "CPU per poll, times",
        "CPU ms per mail",
        "CPU ms per poll",
        "mails/s",
        "p99 ms",
    ]);
    let mails = |turns: &Turns| Figures::combined(&turns.mails);
    let mail_cpu = |turns: &Turns| mails(turns).cpu_ms();
    let poll_cpu = |turns: &Turns| Figures::combined(&turns.polls).cpu_ms();
    for (index, name) in names.iter().enumerate() {
        let median = |figure: &dyn Fn(&Turns) -> f64| {
            Spread::of(rounds.iter().map(|round| figure(&round[index]))).median
        };
        let times = |figure: &dyn Fn(&Turns) -> f64| {
            let ratios = rounds.iter().map(|it| figure(&it[index]) / figure(&it[0]));
            match index {
                0 => "1".to_owned(),
                _ => Spread::of(ratios).cell(2),
            }
        };
        table.row(vec![
            (*name).to_owned(),
            times(&mail_cpu),
            times(&poll_cpu),
            format!("{:.2}", median(&mail_cpu)),
            format!("{:.2}", median(&poll_cpu)),
            format!("{:.0}", median(&|it| mails(it).per_second)),
            format!("{:.0}", median(&|it| mails(it).p99_ms)),
        ]);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cost(cassandra_cpu_ms: f64) -> Figures {
        Figures {
            per_second: 1.0,
            cassandra_cpu_ms,
            ..Figures::default()
        }
    }

    #[test]
    fn the_speed_of_the_machine_in_a_round_does_not_change_a_comparison() {
        let turns = |cpu_ms: f64| Turns {
            mails: vec![cost(cpu_ms)],
            polls: vec![cost(cpu_ms)],
        };
        let rounds = [1.0, 3.0, 2.0].map(|slowness| vec![turns(slowness), turns(0.75 * slowness)]);
        let table = settings(&["as recommended", "cheaper"], &rounds).text();
        let row = table.lines().nth(3).unwrap();
        assert_eq!(row.matches("| 0.75 (0.75 to 0.75) ").count(), 2, "{table}");
    }
}
