//! Writes the pictures of the manual, if `CASSMAIL_PICTURES` names their folder.

use std::time::Duration;

use cassmail_testbed::settings;

use super::content::{OF_ANN, ZOE};
use super::driver::{Browser, Scheme};
use super::site::{ADMINISTRATOR, Site, block, maildrop};

/// A window in which the column of the pages just has its full width.
pub(super) const WIDTH: u32 = 1100;

/// The heights and qualities that are tried: a long page is cut before it gets blurred.
const SIZES: [(u32, u32); 7] = [
    (1400, 80),
    (1400, 65),
    (1400, 50),
    (1100, 50),
    (900, 50),
    (750, 50),
    (600, 50),
];

const MAX_FILE_SIZE: usize = 60_000;

/// The messages in each hour of a day.
const DAY: [usize; 24] = [
    4, 3, 2, 2, 1, 1, 2, 2, 3, 5, 8, 11, 13, 12, 9, 7, 10, 12, 11, 9, 8, 6, 5, 4,
];

/// Lets a day pass on the server, with mail in each quarter of an hour, so that the charts show
/// something.
pub(super) fn prepare(site: &mut Site) {
    if settings::pictures().is_none() {
        return;
    }
    site.write_certificate(60);
    for quarter in 0..DAY.len() * 4 {
        site.server.start_again_after(Duration::from_mins(15));
        site.add_traffic(DAY[quarter / 4] + quarter * 7 % 5);
        for _ in 0..(quarter * 5 % 11).saturating_sub(7) {
            assert!(maildrop(&site.server, 2, (ZOE, "an old password")).is_none());
        }
    }
    // The counts are saved at a stop; blocks are not.
    site.server.start_again_after(Duration::ZERO);
    block(&site.server, ZOE);
    site.add_traffic(9);
    site.log_in(ADMINISTRATOR);
    site.open(&format!("{OF_ANN}/quota"));
    site.browser.fill("octets_amount", "2");
    site.browser.follow("Save");
}

/// Writes a picture of the page as large and good as fits.
pub(super) fn keep(browser: &Browser, name: &str, width: u32) {
    let Some(folder) = settings::pictures() else {
        return;
    };
    browser.prefer(Scheme::Light);
    browser.resize(width);
    let mut pictures = SIZES
        .iter()
        .map(|(height, quality)| browser.picture(*height, *quality));
    let picture = pictures.find(|picture| picture.len() < MAX_FILE_SIZE);
    let file = folder.join(format!("{name}.webp"));
    let written = std::fs::write(file, picture.expect("some picture is small enough"));
    written.expect("the folder of pictures is there");
}
