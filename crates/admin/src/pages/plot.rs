//! A small plot of the last hour, and its totals as text.

use maud::{Markup, html};

use crate::api::nodes::Minute;

/// A line of the plot.
struct PlotLine {
    name: &'static str,
    class: &'static str,
    of: fn(&Minute) -> u64,
}

const LINES: [PlotLine; 3] = [
    PlotLine {
        name: "Messages accepted",
        class: "one",
        of: |minute| minute.accepted,
    },
    PlotLine {
        name: "Refusals",
        class: "two",
        of: |minute| minute.refused,
    },
    PlotLine {
        name: "Messages fetched",
        class: "three",
        of: |minute| minute.retrieved,
    },
];

// Dimensions in the units of the SVG view box.
const WIDTH: usize = 640;
const LEFT_MARGIN: usize = 8;
const MAX_BAR_HEIGHT: u64 = 44;
const ROW_HEIGHT: u64 = 70;

/// Three rows of bars, one for each minute; a row is as high as its greatest minute.
pub(super) fn plot(minutes: &[Minute]) -> Markup {
    if minutes.is_empty() {
        return html! { p { "The first figures appear after one minute." } };
    }
    let height = ROW_HEIGHT * LINES.len() as u64;
    html! {
        figure {
            svg.plot viewBox=(format!("0 0 {WIDTH} {height}")) role="img"
                aria-labelledby="traffic-title traffic-words" {
                title #traffic-title { "Traffic in the last hour on this node" }
                @for (row, plot_line) in (0..).zip(&LINES) {
                    (bars(row, plot_line, minutes))
                }
            }
            figcaption #traffic-words { (words(minutes)) }
        }
    }
}

fn bars(row: u64, plot_line: &PlotLine, minutes: &[Minute]) -> Markup {
    let (total, peak) = sums(plot_line, minutes);
    let base = ROW_HEIGHT * row + 20 + MAX_BAR_HEIGHT;
    let bars = minutes.iter().enumerate().filter_map(|(place, minute)| {
        let high = ((plot_line.of)(minute) * MAX_BAR_HEIGHT).div_ceil(peak.max(1));
        (high > 0).then_some((LEFT_MARGIN + place * 10, high))
    });
    html! {
        text x=(LEFT_MARGIN) y=(ROW_HEIGHT * row + 14) {
            (plot_line.name) ": " (total) ", at most " (peak) " per minute"
        }
        plot_line.base x1=(LEFT_MARGIN) x2=(LEFT_MARGIN + 600) y1=(base) y2=(base) {}
        @for (x, high) in bars {
            rect class=(plot_line.class) x=(x) y=(base - high) width="8" height=(high) {}
        }
    }
}

fn sums(plot_line: &PlotLine, minutes: &[Minute]) -> (u64, u64) {
    let counts = minutes.iter().map(plot_line.of);
    (counts.clone().sum(), counts.max().unwrap_or_default())
}

fn words(minutes: &[Minute]) -> String {
    let lines = LINES.iter().map(|plot_line| {
        let (total, peak) = sums(plot_line, minutes);
        format!("{}: {total}, at most {peak} per minute.", plot_line.name)
    });
    let lines: Vec<_> = lines.collect();
    let count = minutes.len();
    let span = match count {
        1 => "In the last minute".to_owned(),
        count => format!("In the last {count} minutes"),
    };
    format!("{span}, on this node. {}", lines.join(" "))
}
