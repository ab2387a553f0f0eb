//! Measures how many round trips between the data centers each operation takes.

use std::thread;
use std::time::Duration;

use anyhow::Result;
use xtask::command::say;

use super::PartReport;
use super::centers::{Centers, IDLE_TIME};
use crate::bench::contestant::{Contestant, RUN_TIMEOUT};
use crate::bench::report::Table;
use crate::bench::smarthost::login;
use crate::bench::spread::Spread;
use crate::cassandra::Shape;
use crate::plot::{Axis, Plot, Point, Series, Style};
use Operation::{Mail, Poll, Quit, Submission};

/// The round-trip time that is used to count round trips: long enough to hide the noise.
const FAR_MS: u32 = 200;
const PLOTTED_MS: [u32; 3] = [1, 30, 100];

/// Mail of this size waits until the store's window has its initial size.
const HUGE: &str = "20MB";

/// The pause after each operation. It lets delayed bytes leave the link, and cached look-ups
/// expire, which would speed up the next operation.
const PAUSE: Duration = Duration::from_millis(1100);

const REMOTE: &str = "ann@far.example";
const MIXED: &str = "ann@far.example,box1@example.org --recipients 2";

#[derive(Clone, Copy)]
enum Operation {
    Poll,
    /// A size, and a number of local recipients.
    Mail(&'static str, u32),
    /// A size, and the recipients to which a user sends.
    Submission(&'static str, &'static str),
    /// The number of messages that are removed.
    Quit(u32),
}

const COUNTED: [(&str, Operation); 13] = [
    ("poll", Poll),
    ("10 kB, one recipient", Mail("10kB", 1)),
    ("10 kB, two recipients", Mail("10kB", 2)),
    ("10 kB, 100 recipients", Mail("10kB", 100)),
    ("60 kB", Mail("60kB", 1)),
    ("1 MB", Mail("1MB", 1)),
    ("1 MB, three recipients", Mail("1MB", 3)),
    ("20 MB", Mail(HUGE, 1)),
    ("10 kB for another server", Submission("10kB", REMOTE)),
    ("1 MB for another server", Submission("1MB", REMOTE)),
    ("10 kB, local and remote", Submission("10kB", MIXED)),
    ("QUIT after 10 messages", Quit(10)),
    ("QUIT after 1,000 messages", Quit(1000)),
];

const PLOTTED: [(&str, Operation); 3] = [COUNTED[1], COUNTED[2], COUNTED[6]];

pub(super) fn measure(centers: &Centers, rounds: u32) -> Result<PartReport> {
    for build in &centers.builds {
        build.create_accounts("box", 100)?;
        build.create_accounts("emptied", 1)?;
    }

    let far_column = format!("ms at {FAR_MS} ms");
    let mut table = Table::new(&[
        "what",
        "build",
        "round trips",
        "ms without distance",
        &far_column,
    ]);
    for (name, operation) in COUNTED {
        say(name);
        let times = operation.in_turns(centers, &centers.builds, [0, FAR_MS], rounds)?;
        for (build, [near, far]) in centers.builds.iter().zip(times) {
            table.row(vec![
                name.into(),
                build.name.into(),
                format!("{:.1}", round_trips(near, far)),
                near.cell(0),
                far.cell(0),
            ]);
        }
    }

    Ok(PartReport {
        tables: vec![table],
        plot: Some(plot(centers, rounds)?),
        failures: Vec::new(),
    })
}

fn round_trips(near: Spread, far: Spread) -> f64 {
    (far.median - near.median).max(0.0) / f64::from(FAR_MS)
}

/// Measures and plots the main build alone.
fn plot(centers: &Centers, rounds: u32) -> Result<Plot> {
    let distances = PLOTTED_MS.map(f64::from);
    let mut series = Vec::new();
    for (name, operation) in PLOTTED {
        let times = operation.in_turns(centers, &centers.builds[..1], PLOTTED_MS, rounds)?[0];
        let cells = times.map(|time| time.cell(0)).join(", ");
        say(&format!("{name}, at {PLOTTED_MS:?} ms: {cells}"));

        let points = times.iter().zip(distances).map(|(time, x)| time.at(x));
        series.push(Series {
            name: name.into(),
            style: Style::Markers,
            points: points.collect(),
        });
    }

    series.push(Series {
        name: "one round trip".into(),
        style: Style::Reference,
        points: distances.map(|ms| Point::new(ms, ms)).into(),
    });

    Ok(Plot {
        title: "Time to 250 against distance".into(),
        x: Axis::linear("round trip between the data centers, ms"),
        y: Axis::linear("time to 250, ms"),
        series,
        events: Vec::new(),
    })
}

impl Operation {
    /// Times the operation for each build at each distance, in ms. Builds and distances take turns.
    fn in_turns<const N: usize>(
        self,
        centers: &Centers,
        builds: &[Contestant],
        distances: [u32; N],
        rounds: u32,
    ) -> Result<Vec<[Spread; N]>> {
        for build in builds {
            // The first run is not counted: it creates buckets and verifies a password.
            self.time(centers, build, 0)?;
        }

        let mut times = vec![distances.map(|_| Vec::new()); builds.len()];
        for _ in 0..rounds {
            for (column, distance) in distances.into_iter().enumerate() {
                for (build, times) in builds.iter().zip(&mut times) {
                    times[column].push(self.time(centers, build, distance)?);
                }
            }
        }

        let spread = |times: Vec<f64>| Spread::of(times.into_iter());
        Ok(times.into_iter().map(|times| times.map(spread)).collect())
    }

    fn time(self, centers: &Centers, build: &Contestant, distance: u32) -> Result<f64> {
        match self {
            Quit(count) => {
                let arguments = "--to emptied1@example.org --size 1kB --connections 16";
                build.deliver(&format!("{arguments} --count {count}"))?;
            }
            Mail(HUGE, _) if distance > 0 => thread::sleep(IDLE_TIME),
            _ => (),
        }

        centers.slow(Shape::new(distance, 0))?;
        let milliseconds = self.run(build)?;
        centers.slow(Shape::default())?;

        thread::sleep(PAUSE);
        Ok(milliseconds)
    }

    fn run(self, build: &Contestant) -> Result<f64> {
        let mail = |size, to: &str| format!("--count 1 --content random --size {size} --to {to}");
        let visit = |mode| build.visit(&format!("--login emptied1@example.org --mode {mode}"));

        let (load, step) = match self {
            Poll => (visit("poll")?, "session"),
            Quit(_) => (visit("remove --pipeline")?, "QUIT"),
            Mail(size, count) => {
                let to = format!("box{{n}}@example.org --users {count} --recipients {count}");
                (build.deliver(&mail(size, &to))?, "mail")
            }
            Submission(size, to) => {
                let mut port = build.servers[0].target.smtp;
                port.port = build.nodes.submissions(0)?;
                let arguments = format!("{} {}", mail(size, to), login("user1@example.org"));
                (
                    build.generator.deliver(&[port], &arguments, RUN_TIMEOUT)?,
                    "mail",
                )
            }
        };
        Ok(load.latency(step, "max"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trips_are_the_added_time_without_outliers() {
        let near = Spread::of([50.0, 900.0, 40.0].into_iter());
        let far = Spread::of([450.0, 440.0, 460.0].into_iter());
        let trips = [round_trips(near, far), round_trips(far, near)];
        assert_eq!(format!("{trips:.1?}"), "[2.0, 0.0]");
    }
}
