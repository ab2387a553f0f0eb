//! Measures how long an administrator waits in a large store: for an import, a page of each list,
//! the trace of a message, each web page; and whether deliveries cost more there.

mod web_pages;

use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use xtask::command::{output, say};

use super::cassmail::{Cassmail, Installation, Ports, RunningServer};
use super::clock;
use super::generator::{DELIVERY, Generator, Load};
use super::http::{self, HttpApi, PageTimes};
use super::machine::MachineInfo;
use super::options::Options;
use super::people::{address, write_import};
use super::place::{Place, free_ports};
use super::report::{DETAILS, Table, save};
use super::summary::{self, Figure, Quantity};

const IMPORT: Quantity = Quantity::new("importing the first 10,000 accounts", "s", 2);
const LIST: Quantity = Quantity::new("slowest list of the API", "ms", 1);
const TRACE_LOOKUP: Quantity = Quantity::new("trace of a message", "ms", 1);
const WEB_PAGE: Quantity = Quantity::new("slowest web page", "ms", 1);
const WEB_SEARCH: Quantity = Quantity::new("slowest search", "ms", 0);
const WEB_PAGE_SIZE: Quantity = Quantity::new("largest web page", "kB", 0);
const FULL_CPU: Quantity = Quantity::new("CPU per mail, full / empty store", "times", 2);

const RUN_TIMEOUT: Duration = Duration::from_mins(30);

/// The size of the store.
#[derive(Debug, Clone, Copy)]
struct StoreSize {
    /// Imported first; the time is measured.
    first_accounts: u32,
    accounts: u32,
    aliases: u32,
    messages: u32,
    /// Messages at the start and at the end whose time is measured.
    timed: u32,
}

const LARGE: StoreSize = StoreSize {
    first_accounts: 10_000,
    accounts: 100_000,
    aliases: 500,
    messages: 1_000_000,
    timed: 30_000,
};

const SMALL: StoreSize = StoreSize {
    first_accounts: 100,
    accounts: 1000,
    aliases: 20,
    messages: 2000,
    timed: 200,
};

struct AdministrationResults {
    import: Duration,
    before: Load,
    after: Load,
    lists: Vec<PageTimes>,
    trace: PageTimes,
    web_pages: Vec<PageTimes>,
    searches: Vec<PageTimes>,
}

impl AdministrationResults {
    fn all(&self) -> impl Iterator<Item = &PageTimes> {
        let api = self.lists.iter().chain([&self.trace]);
        api.chain(&self.web_pages).chain(&self.searches)
    }
}

/// Measures, prints the table, and fails if a request takes too long.
pub(super) fn run(options: &Options) -> Result<()> {
    let size = if options.quick { SMALL } else { LARGE };
    let place = Place::prepare(options)?;
    let machine = MachineInfo::look(place.path())?;
    machine.say_doubts();
    let generator = Generator::new(&place)?;
    let [smtp, pop3, api] = free_ports()?;
    let more = format!("[admin]\nlisten_in_clear = [\"127.0.0.1:{api}\"]\n");
    let cassmail = Cassmail::install_as(
        &place,
        Installation {
            name: "cassmail",
            store: &options.store,
            accounts: Vec::new(),
            ports: Ports { smtp, pop3 },
            more: &more,
        },
    )?;
    let service = cassmail.start_first()?;
    let figures = measure(&place, &cassmail, (&service, api), &generator, size)?;
    service.stop()?;

    let lines = lines(&figures);
    let text = text(&lines, &figures, (&machine, options, size));
    say(&format!("\n{text}"));
    let pages = figures.all();
    let pages = pages.map(|page| json!({ "what": page.what, "ms": page.times }));
    let json = json!({
        "store": options.store,
        "quick": options.quick,
        "machine": machine.json(),
        "summary": lines.iter().map(Figure::json).collect::<Vec<_>>(),
        "pages": pages.collect::<Vec<_>>(),
        "deliveries": [figures.before.0, figures.after.0],
    });
    save(&place, options, "administration", &json, &text)?;
    summary::check(&lines)
}

fn measure(
    place: &Place,
    cassmail: &Cassmail,
    (service, api): (&RunningServer, u16),
    generator: &Generator,
    size: StoreSize,
) -> Result<AdministrationResults> {
    say(&format!("{} accounts", size.accounts));
    let import = import(place, cassmail, 1..=size.first_accounts)?;
    self::import(place, cassmail, size.first_accounts + 1..=size.accounts)?;
    let token = output(cassmail.command(&["token", "add", "bench"]))?;
    let api = HttpApi {
        port: api,
        login: format!("Authorization: Bearer {}", token.trim_end()),
    };
    for n in 1..=size.aliases {
        let alias = format!("alias{n}@example.org");
        api.post(
            "/v1/aliases",
            &json!({ "address": alias, "targets": [address(n)] }),
        )?;
    }
    let deliver = |count: u32| {
        say(&format!("{count} mails"));
        let words = format!(
            "--to user{{n}}@example.org --users {} --pick random --seed {count} --size 1KiB \
             --connections 32 --idle-wait 60 --count {count}",
            size.accounts
        );
        generator.deliver(&[service.target.smtp], &words, RUN_TIMEOUT)
    };
    let before = deliver(size.timed)?;
    deliver(size.messages - 2 * size.timed)?;
    let after = deliver(size.timed)?;
    say("lists");
    let full = fullest(&api, size)?;
    let lists = [
        ("domains", "/v1/domains".to_owned()),
        (
            "accounts, the first page",
            "/v1/accounts?domain=example.org".to_owned(),
        ),
        (
            "accounts, a page in the middle",
            "/v1/accounts?domain=example.org&after=user5".to_owned(),
        ),
        ("aliases", "/v1/aliases?domain=example.org".to_owned()),
        (
            "a mailbox",
            format!("/v1/mailboxes/{}/messages", full.address),
        ),
        ("messages: the latest events", "/v1/messages".to_owned()),
        (
            "messages: events of an address",
            format!("/v1/messages?address={}", full.address),
        ),
        ("audit", "/v1/audit".to_owned()),
        ("nodes", "/v1/nodes".to_owned()),
        ("sessions", "/v1/sessions".to_owned()),
    ];
    let lists = lists.iter().map(|(what, path)| api.time(what, path));
    let lists = lists.collect::<Result<Vec<_>>>()?;
    let trace = api.time(
        "the trace of a message",
        &format!("/v1/messages/{}", full.message),
    )?;
    say("web pages");
    let browser = http::log_in(&api)?;
    Ok(AdministrationResults {
        web_pages: web_pages::time_pages(&browser, &full)?,
        searches: web_pages::time_searches(&browser)?,
        import,
        before,
        after,
        lists,
        trace,
    })
}

/// Imports accounts with hashes from another server, and prints how long that took.
fn import(
    place: &Place,
    cassmail: &Cassmail,
    numbers: std::ops::RangeInclusive<u32>,
) -> Result<Duration> {
    let file = write_import(place.path(), numbers)?;
    let begin = clock::now();
    cassmail.run(&["account", "import", &file])?;
    Ok(clock::now().duration_since(begin))
}

/// A mailbox with mail, and one of its messages.
struct FullMailbox {
    address: String,
    message: String,
}

/// The mailbox with the most messages among the first accounts.
fn fullest(api: &HttpApi, size: StoreSize) -> Result<FullMailbox> {
    let mut fullest: Option<(usize, FullMailbox)> = None;
    for n in 1..=size.first_accounts.min(100) {
        let address = address(n);
        let listed = api.get(&format!("/v1/mailboxes/{address}/messages"))?;
        let listed: Value = serde_json::from_str(&listed)?;
        let listed = listed.as_array().context("no list")?;
        let Some(message) = listed.first().and_then(|first| first["id"].as_str()) else {
            continue;
        };
        if fullest
            .as_ref()
            .is_none_or(|(count, _)| listed.len() > *count)
        {
            let message = message.to_owned();
            fullest = Some((listed.len(), FullMailbox { address, message }));
        }
    }
    Ok(fullest.context("there is no mail")?.1)
}

fn lines(figures: &AdministrationResults) -> Vec<Figure> {
    let slowest = |all: &[PageTimes]| all.iter().map(PageTimes::median).fold(0.0, f64::max);
    let sizes = figures
        .web_pages
        .iter()
        .chain(&figures.searches)
        .map(|page| page.octets);
    let largest = sizes.max().and_then(|octets| u32::try_from(octets).ok());
    let cpu = |load: &Load| load.cpu_per("mails");
    vec![
        IMPORT.of(figures.import.as_secs_f64()),
        LIST.of(slowest(&figures.lists)),
        TRACE_LOOKUP.of(figures.trace.median()),
        WEB_PAGE.of(slowest(&figures.web_pages)),
        WEB_SEARCH.of(slowest(&figures.searches)),
        WEB_PAGE_SIZE.of(f64::from(largest.unwrap_or(u32::MAX)) / 1000.0),
        FULL_CPU.of(cpu(&figures.after) / cpu(&figures.before).max(1e-9)),
    ]
}

fn text(
    lines: &[Figure],
    figures: &AdministrationResults,
    (machine, options, size): (&MachineInfo, &Options, StoreSize),
) -> String {
    let mut pages = Table::new(&["page", "median", "slowest", "octets"]);
    for page in figures.all() {
        pages.row(vec![
            page.what.to_owned(),
            format!("{:.1} ms", page.median()),
            format!("{:.1} ms", page.slowest()),
            format!("{}", page.octets),
        ]);
    }
    let mut deliveries = Table::new(&[&["deliveries"], &DELIVERY[..]].concat());
    for (which, load) in [
        ("the first ones", &figures.before),
        ("the last ones", &figures.after),
    ] {
        let mut cells = vec![format!("{which}, {}", size.timed)];
        cells.extend(load.delivery_cells());
        deliveries.row(cells);
    }
    format!(
        "{}\n{}Store {}, {} accounts, {} aliases, {} messages of 1 KiB.\n{DETAILS}{}\n{}",
        summary::table(lines).text(),
        machine.line(options),
        options.store,
        size.accounts,
        size.aliases,
        size.messages,
        pages.text(),
        deliveries.text()
    )
}
