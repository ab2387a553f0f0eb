//! What holds for every page. Each check returns its complaints about the page in the browser.

use super::driver::{Browser, DESKTOP, Scheme, TAB, WIDTHS};
use crate::skip::present_if;

/// Where `cargo xtask setup` puts axe-core.
const AXE_FILE: &str = "../../target/libraries/axe-core/node_modules/axe-core/axe.min.js";

/// The rules of WCAG 2.2 AA, and those of the best practices about headings and landmarks.
const AXE: &str = "
    const values = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'];
    const more = ['heading-order', 'landmark-one-main', 'tabindex'];
    const rules = Object.fromEntries(more.map(rule => [rule, { enabled: true }]));
    const options = { runOnly: { type: 'tag', values }, rules, resultTypes: ['violations'],
        preload: false };
    return axe.run(document, options).then(found => found.violations.map(({ id, nodes }) =>
        `${id}, ${nodes.length} times: ${nodes[0].html.slice(0, 160)} ${nodes[0].failureSummary}`));
";

const ACCESSIBLE: &str = include_str!("accessible.js");

/// From now on, each page has axe-core; none if that is not installed.
pub(super) fn load_axe(browser: &Browser) -> Option<()> {
    let source = std::fs::read_to_string(AXE_FILE).ok();
    present_if("axe-core", source.is_some());
    // It is started only in the pages that are checked.
    let source = source?;
    browser.run_first(&format!("window.startAxe = function () {{\n{source}\n}};"));
    Some(())
}

/// The violations that axe-core finds, and what is wrong with the layout.
pub(super) fn accessibility(browser: &Browser, width: u32, scheme: Scheme) -> Vec<String> {
    browser.prefer(scheme);
    let mut found = layout(browser, width);
    browser.ask("if (!window.axe) window.startAxe()");
    let place = format!("{} at {width}, {scheme:?}", browser.path());
    found.extend(at(&place, browser.ask_list(AXE)));
    found
}

/// The same at both widths, light and dark. The window is wide afterwards.
pub(super) fn accessibility_everywhere(browser: &Browser) -> Vec<String> {
    let mut found = Vec::new();
    for width in WIDTHS {
        for scheme in [Scheme::Dark, Scheme::Light] {
            found.extend(accessibility(browser, width, scheme));
        }
    }
    browser.resize(DESKTOP);
    found
}

/// What scrolls sideways or is cut off in a window of this width, which stays set.
pub(super) fn layout(browser: &Browser, width: u32) -> Vec<String> {
    browser.resize(width);
    browser.wait_for(&format!("innerWidth === {width}"));
    at(&browser.path(), browser.ask_list(ACCESSIBLE))
}

/// Presses the Tab key until the focus is back at the start. Returns the controls that it does not
/// reach, and those that do not show the focus. Arrow keys lead through a group of radio buttons.
pub(super) fn out_of_reach(browser: &Browser) -> Vec<String> {
    const WATCH: &str = "
        const controls = [...document.querySelectorAll(
            'a[href], button, input:not([type=radio]), :checked, select, textarea, summary')];
        window.missed = new Set(controls.filter(one => !one.disabled && !one.matches('option')
            && one.checkVisibility({ visibilityProperty: true })));
        document.addEventListener('keyup', () => {
            const style = getComputedStyle(document.activeElement);
            const shows = style.outlineStyle !== 'none' && style.outlineWidth !== '0px';
            if (shows) missed.delete(document.activeElement);
        });
        document.activeElement.blur();
        // A date has four stops, and the browser has some of its own.
        return missed.size + 3 * document.querySelectorAll('[type=date]').length + 4;";
    let stops = browser.ask(WATCH).as_u64().expect("a number");
    browser.press(&TAB.repeat(stops.try_into().expect("few controls")));
    let missed = "return [...missed].map(one => `out of reach: ${one.outerHTML.slice(0, 160)}`)";
    at(&browser.path(), browser.ask_list(missed))
}

/// Whether the head of the longest table is in view when its last row is.
pub(super) fn is_head_in_view_at_the_end(browser: &Browser) -> bool {
    const SCROLL: &str = "
        const tables = [...document.querySelectorAll('table')];
        const table = tables.sort((one, other) => other.rows.length - one.rows.length)[0];
        table.rows[table.rows.length - 1].scrollIntoView({ block: 'end' });
        const head = table.tHead.rows[0].cells[0];
        const { left, top, height } = head.getBoundingClientRect();
        return table.getBoundingClientRect().top < 0
            && head.contains(document.elementFromPoint(left + 2, top + height / 2));";
    browser.ask(SCROLL) == true
}

/// Fails with all complaints, one on each line.
#[track_caller]
pub(super) fn assert_none(complaints: &[String]) {
    assert!(complaints.is_empty(), "\n{}", complaints.join("\n"));
}

/// Says of each complaint where it was found.
pub(super) fn at(place: &str, complaints: Vec<String>) -> Vec<String> {
    let complaints = complaints.into_iter();
    complaints.map(|one| format!("{place}: {one}")).collect()
}
