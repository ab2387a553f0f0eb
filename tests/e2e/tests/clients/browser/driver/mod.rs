//! A real browser, used as a person uses it: by the labels of links and buttons.

mod chromium;
mod emulation;
mod firefox;

use std::time::Duration;

use cassmail_testbed::{Wait, layers};
use serde_json::{Value, json};

pub(super) use emulation::Scheme;

use crate::skip::{present, present_if};
use chromium::Chromium;
use firefox::Firefox;

/// The time limit of a request: the first page takes long on a busy machine.
const REQUEST_TIMEOUT: Duration = Duration::from_mins(2);

/// The pause between two looks whether the next page has come.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The widths of a window, in CSS pixels.
pub(super) const PHONE: u32 = 390;
pub(super) const DESKTOP: u32 = 1280;
pub(super) const WIDTHS: [u32; 2] = [DESKTOP, PHONE];

const HEIGHT: u32 = 800;

/// The key that moves the focus to the next control.
pub(super) const TAB: &str = "\u{e004}";
/// The key that follows a link and presses a button.
pub(super) const ENTER: &str = "\u{e007}";

/// Finds the visible control with a label, or else one whose label begins with it; in the innermost
/// row of a list that has a text, or else in the whole page, where the content comes first.
const CONTROL: &str = "
    const [label, text] = arguments;
    const rows = [...document.querySelectorAll('main li, main tr')];
    const places = text ? rows.filter(row => row.textContent.includes(text)).slice(-1)
        : [document.querySelector('main'), document.body];
    const all = places.flatMap(one => [...one.querySelectorAll('a, button, summary, label')])
        .filter(one => one.checkVisibility());
    return all.find(one => one.textContent.trim() === label)
        ?? all.find(one => one.textContent.trim().startsWith(label)) ?? null;";

/// A command that both browsers know, with the name that Firefox has for it.
#[derive(Debug, Clone, Copy)]
enum Verb {
    Navigate,
    ExecuteScript,
    PerformActions,
    ElementClear,
    ElementClick,
    ElementSendKeys,
}

#[derive(Debug)]
enum Engine {
    Chromium(Chromium),
    Firefox(Firefox),
}

/// A browser with one window; dropping it ends the browser.
#[derive(Debug)]
pub(super) struct Browser {
    engine: Engine,
}

impl Browser {
    /// None if it is not installed.
    pub(super) fn chromium() -> Option<Self> {
        (present("chromium") && present("chromedriver"))
            .then(|| Self::new(Engine::Chromium(Chromium::start())))
    }

    /// None if it is not installed.
    pub(super) fn firefox() -> Option<Self> {
        let layers = layers("firefox-esr");
        present_if("firefox-esr", layers.is_some());
        Some(Self::new(Engine::Firefox(Firefox::start(layers?))))
    }

    fn new(engine: Engine) -> Self {
        let browser = Self { engine };
        browser.resize(DESKTOP);
        browser
    }

    /// Sets the width of the window. Chromium also gets the touch screen of a phone.
    pub(super) fn resize(&self, width: u32) {
        match &self.engine {
            Engine::Firefox(firefox) => firefox.resize(width, HEIGHT),
            Engine::Chromium(chromium) => {
                let metrics = json!({
                    "width": width, "height": HEIGHT, "deviceScaleFactor": 1, "mobile": false,
                });
                chromium.command("Emulation.setDeviceMetricsOverride", &metrics);
                let touch = json!({ "enabled": width <= PHONE });
                chromium.command("Emulation.setTouchEmulationEnabled", &touch);
            }
        }
    }

    /// Opens a page and waits until it is loaded.
    #[track_caller]
    pub(super) fn open(&self, url: &str) {
        self.send(Verb::Navigate, &json!({ "url": url }));
    }

    /// Runs a function with this body in the page; returns its result, or that of its promise.
    #[track_caller]
    pub(super) fn ask(&self, script: &str) -> Value {
        self.ask_with(script, &json!([]))
    }

    /// The same with a list of `arguments`.
    #[track_caller]
    pub(super) fn ask_with(&self, script: &str, arguments: &Value) -> Value {
        let call = json!({ "script": script, "args": arguments });
        self.send(Verb::ExecuteScript, &call)
    }

    /// The same for a function that returns a text.
    #[track_caller]
    pub(super) fn ask_text(&self, script: &str) -> String {
        serde_json::from_value(self.ask(script)).expect("a text")
    }

    /// The same for a function that returns a list of texts.
    #[track_caller]
    pub(super) fn ask_list(&self, script: &str) -> Vec<String> {
        serde_json::from_value(self.ask(script)).expect("a list of texts")
    }

    /// The visible text of the page.
    pub(super) fn text(&self) -> String {
        self.ask_text("return document.body.innerText")
    }

    /// The path of the page with its query.
    pub(super) fn path(&self) -> String {
        self.ask_text("return location.pathname + location.search")
    }

    /// The HTTP status of the page.
    pub(super) fn status(&self) -> u64 {
        let script = "return performance.getEntriesByType('navigation')[0].responseStatus";
        self.ask(script).as_u64().expect("a status")
    }

    #[track_caller]
    pub(super) fn assert_says(&self, words: &str) {
        let (path, text) = (self.path(), self.text());
        assert!(text.contains(words), "{path} does not say {words}:\n{text}");
    }

    /// Whether the page shows a link or a button with this label.
    pub(super) fn offers(&self, label: &str) -> bool {
        !self.ask_with(CONTROL, &json!([label, ""])).is_null()
    }

    /// Clicks a link or a button, and waits for the next page.
    #[track_caller]
    pub(super) fn follow(&self, label: &str) {
        self.follow_beside("", label);
    }

    /// The same in the row that has this text.
    #[track_caller]
    pub(super) fn follow_beside(&self, text: &str, label: &str) {
        let control = json!({ "id": self.find(CONTROL, &json!([label, text])) });
        self.leave(|| drop(self.send(Verb::ElementClick, &control)));
    }

    /// Clicks what has this label and loads no page, such as a choice.
    #[track_caller]
    pub(super) fn choose(&self, label: &str) {
        let control = self.find(CONTROL, &json!([label, ""]));
        self.send(Verb::ElementClick, &json!({ "id": control }));
    }

    /// Clicks the element with this CSS selector.
    #[track_caller]
    pub(super) fn click(&self, selector: &str) {
        self.send(Verb::ElementClick, &json!({ "id": self.select(selector) }));
    }

    /// Replaces the text of the field with this name.
    #[track_caller]
    pub(super) fn fill(&self, name: &str, text: &str) {
        self.type_into(&format!("main [name={name}]:not([type=hidden])"), text);
    }

    /// Replaces the text of the field with this CSS selector.
    #[track_caller]
    pub(super) fn type_into(&self, selector: &str, text: &str) {
        let id = self.select(selector);
        self.send(Verb::ElementClear, &json!({ "id": id }));
        self.send(Verb::ElementSendKeys, &json!({ "id": id, "text": text }));
    }

    /// Types into the search of the header, and waits for the next page.
    #[track_caller]
    pub(super) fn search(&self, text: &str) {
        let field = self.select("header [type=search]");
        let typed = json!({ "id": field, "text": format!("{text}{ENTER}") });
        self.leave(|| drop(self.send(Verb::ElementSendKeys, &typed)));
    }

    /// Presses keys in the element that has the focus.
    pub(super) fn press(&self, keys: &str) {
        let strokes = keys
            .chars()
            .flat_map(|key| ["keyDown", "keyUp"].map(|kind| json!({ "type": kind, "value": key })));
        let strokes: Vec<_> = strokes.collect();
        let keyboard = json!({ "type": "key", "id": "keyboard", "actions": strokes });
        self.send(Verb::PerformActions, &json!({ "actions": [keyboard] }));
    }

    /// Does something that loads another page, and waits until that is loaded and drawn.
    #[track_caller]
    pub(super) fn leave(&self, action: impl FnOnce()) {
        self.ask("document.documentElement.dataset.left = 'yes'");
        action();
        self.wait_for(
            "!document.documentElement.dataset.left && document.readyState === 'complete'
                && new Promise(done => requestAnimationFrame(() => done(true)))",
        );
    }

    /// Waits until an expression is true in the page.
    #[track_caller]
    pub(super) fn wait_for(&self, condition: &str) {
        let call = json!({ "script": format!("return {condition}"), "args": [] });
        // A script fails if its page is replaced meanwhile.
        let is_true = || self.try_send(Verb::ExecuteScript, &call) == Ok(Value::Bool(true));
        let wait = Wait::up_to(REQUEST_TIMEOUT).every(POLL_INTERVAL);
        assert!(wait.is_met(is_true), "not {condition}:\n{}", self.text());
    }

    #[track_caller]
    fn select(&self, selector: &str) -> String {
        let script = "return document.querySelector(arguments[0])";
        self.find(script, &json!([selector]))
    }

    /// The ID of the element that a script returns.
    #[track_caller]
    fn find(&self, script: &str, arguments: &Value) -> String {
        let found = self.ask_with(script, arguments);
        let id = found.as_object().and_then(|found| found.values().next());
        match id.and_then(Value::as_str) {
            Some(id) => id.to_owned(),
            None => panic!("{} has no {arguments}:\n{}", self.path(), self.text()),
        }
    }

    #[track_caller]
    fn send(&self, verb: Verb, parameters: &Value) -> Value {
        match self.try_send(verb, parameters) {
            Ok(value) => value,
            Err(why) => panic!("{verb:?} has failed: {why}"),
        }
    }

    fn try_send(&self, verb: Verb, parameters: &Value) -> Result<Value, String> {
        match &self.engine {
            Engine::Chromium(chromium) => chromium.send(verb, parameters),
            Engine::Firefox(firefox) => firefox.send(verb, parameters),
        }
    }
}
