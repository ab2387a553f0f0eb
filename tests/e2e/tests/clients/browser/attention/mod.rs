//! Each kind of item under "Needs your attention" is caused, solved with its button, and gone.
//! Where the cause is outside of the pages, that is removed first.

mod accounts;
mod domains;
mod outages;
mod sending;
mod server;

use super::checks::{accessibility, assert_none};
use super::driver::{DESKTOP, PHONE, Scheme};
use super::site::Site;

/// An item that the overview shows.
struct Item {
    /// As the API names it.
    kind: &'static str,
    sentence: String,
}

impl Site {
    /// The sentence of the item of this kind, if the server has one.
    fn sentence_of(&self, kind: &str) -> Option<String> {
        let status = self.json("status");
        let mut items = status["attention"].as_array().expect("a list").iter();
        let sentence = items.find(|item| item["kind"] == kind)?["sentence"].as_str()?;
        Some(sentence.trim_end_matches('.').to_owned())
    }

    /// Waits until the overview shows an item of this kind with these words. The window is that of
    /// a phone afterwards.
    #[track_caller]
    fn see(&self, kind: &'static str, words: &str) -> Item {
        let mut sentence = String::new();
        self.wait_until(&format!("the overview shows {kind} with {words}"), || {
            sentence = self.sentence_of(kind).unwrap_or_default();
            self.open("/");
            let is_it = |row: &String| row.contains(&sentence) && row.contains(words);
            !sentence.is_empty() && self.rows().iter().any(is_it)
        });
        let looks = [(DESKTOP, Scheme::Light), (PHONE, Scheme::Dark)];
        let found = looks.map(|(width, scheme)| accessibility(&self.browser, width, scheme));
        assert_none(&found.concat());
        Item { kind, sentence }
    }

    /// Presses the button of an item on the page that is open.
    #[track_caller]
    fn press(&self, item: &Item, label: &str) {
        self.browser.follow_beside(&item.sentence, label);
        assert_eq!(self.browser.status(), 200, "{}", self.browser.text());
    }

    /// Waits until neither the server nor its overview has the item.
    #[track_caller]
    fn see_gone(&self, item: &Item) {
        self.wait_until(&format!("{} is gone", item.kind), || {
            self.open("/");
            let is_shown = self.rows().iter().any(|row| row.contains(&item.sentence));
            !is_shown && self.sentence_of(item.kind).is_none()
        });
        self.browser.assert_says("Traffic");
    }

    fn rows(&self) -> Vec<String> {
        self.browser.ask_list(
            "const heading = [...document.querySelectorAll('h2')]
                .find(one => one.textContent === 'Needs your attention');
            return [...heading?.closest('section').querySelectorAll('li') ?? []]
                .map(row => row.textContent);",
        )
    }
}

/// A server with one domain, and the administrator logged in; none if there is no browser.
fn clinic() -> Option<Site> {
    Site::start().map(Site::with_clinic)
}
