//! Commands read the answers of servers of other versions. `released_servers/README.md` describes
//! the recordings.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::net::UnixListener;

use cassmail_testbed::run_in_terminal;

use crate::run::{cassmail, run_with};

const PASSWORD: &str = "three blue trams";
const LATEST: &str = include_str!("released_servers/92266123.txt");

/// The lines of a recording that have this mark, without it.
fn marked<'a>(recording: &'a str, mark: &str) -> Vec<&'a str> {
    let lines = recording.lines();
    lines.filter_map(|line| line.strip_prefix(mark)).collect()
}

/// Expects the recorded requests in their order, and gives the recorded answers.
fn serve(socket: &UnixListener, recording: &str) {
    let connections = socket
        .incoming()
        .map(|stream| BufReader::new(stream.unwrap()));
    // A command first connects without a request, to see whether a server runs.
    let requests = connections.filter_map(|mut connection| {
        let lines = connection.by_ref().lines().map(Result::unwrap);
        let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
        (!head.is_empty()).then(|| (head.join("\n"), connection))
    });

    for (exchange, (head, mut connection)) in marked(recording, "> ").iter().zip(requests) {
        let (request, _) = head.split_once("HTTP/").unwrap();
        let Some(answer) = exchange.strip_prefix(request) else {
            panic!("got {request}in place of {exchange}");
        };
        if let [length] = marked(&head, "content-length: ")[..] {
            let mut body = vec![0; length.parse().unwrap()];
            connection.read_exact(&mut body).unwrap();
        }

        let (status, body) = answer.split_once(' ').unwrap_or((answer, ""));
        let answer = format!("HTTP/1.0 {status} \r\n\r\n{body}");
        connection.get_mut().write_all(answer.as_bytes()).unwrap();
    }
}

/// Runs each command of a recording, and compares what it prints.
fn replay(recording: &str) {
    let folder = tempfile::tempdir().unwrap();
    let socket = UnixListener::bind(folder.path().join("admin.sock")).unwrap();
    let answers = recording.to_owned();
    std::thread::spawn(move || serve(&socket, &answers));

    for case in recording.strip_prefix("$ ").unwrap().split("\n$ ") {
        let words: Vec<_> = case.lines().next().unwrap().split(' ').collect();
        let input = if words.contains(&"import") {
            format!("cy@a.example,{PASSWORD}\ndi@a.example,{PASSWORD}\n")
        } else {
            PASSWORD.to_owned()
        };
        let mut command = cassmail(&words);
        let result = run_with(command.arg("--data").arg(folder.path()), input.as_bytes());

        for (mark, printed) in [("2 ", &result.stderr), ("1 ", &result.stdout)] {
            let printed: Vec<_> = printed.lines().collect();
            assert_eq!(printed, marked(case, mark), "{words:?}");
        }
        result.done();
    }
}

#[test]
fn commands_read_the_answers_of_c6aedb4() {
    replay(include_str!("released_servers/c6aedb4.txt"));
}

#[test]
fn commands_read_the_answers_of_0730511() {
    replay(include_str!("released_servers/0730511.txt"));
}

#[test]
fn commands_read_the_answers_of_71f88f0() {
    replay(include_str!("released_servers/71f88f0.txt"));
}

#[test]
fn commands_read_the_answers_of_4371a68() {
    replay(include_str!("released_servers/4371a68.txt"));
}

#[test]
fn commands_read_the_answers_of_92266123() {
    replay(LATEST);
}

#[test]
fn new_words_and_fields_of_a_later_server_are_read_and_json_keeps_them() {
    let mut cases = LATEST.split("\n$ ");
    let status = cases.find(|case| case.starts_with("status\n")).unwrap();
    let status = status.replace(r#""kind":""#, r#""new":1,"kind":"new_"#);
    // An unknown kind has no advice.
    let lines: Vec<_> = status
        .lines()
        .map(|line| match line.rsplit_once('\t') {
            Some((item, _advice)) if line.starts_with("1 soon") => item.trim_end(),
            _ => line,
        })
        .collect();
    replay(&format!("$ {}", lines.join("\n")));
    replay(
        r#"$ node list
> GET /v1/nodes 200 [{"id":"n","state":"joining","is_this":false}]
1 n	-	unknown	-
$ store recount --json
> POST /v1/quota/recount 200 {"counted":1,"full":0,"mended":0,"new":7}
1 {"counted":1,"full":0,"mended":0,"new":7}"#,
    );
}

#[test]
fn a_server_from_before_imap_creates_an_app_password_for_the_other_services() {
    let post = "> POST /v1/accounts/ann%40a.example/app-passwords";
    let detail = "unknown field `imap`, expected `name` or `services`";
    replay(&format!(
        r#"$ account app-password add ann@a.example phone
{post} 422 {{"title":"Unprocessable Entity","status":422,"detail":"{detail}"}}
{post} 201 {{"password":"fku28bzpc6skycc8e4eug7cq"}}
1 fku28bzpc6skycc8e4eug7cq
2 the app password does not open IMAP: the running server is too old"#
    ));
}

/// A real server would have to run for a day before it warns: retention needs proven time.
#[test]
fn a_rule_that_removes_mail_is_set_in_a_terminal_without_a_question_after_yes() {
    for (kind, name) in [("domain", "a.example"), ("account", "ann@a.example")] {
        let path = format!("/v1/{kind}s/{}/retention", name.replace('@', "%40"));
        let exchanges = format!(
            "> POST {path}/effects 200 {{\"warnings\":[\"This deletes mail.\"]}}\n> PUT {path} 204"
        );
        let folder = tempfile::tempdir().unwrap();
        let socket = UnixListener::bind(folder.path().join("admin.sock")).unwrap();
        let server = std::thread::spawn(move || serve(&socket, &exchanges));

        let mut command = cassmail(&[kind, "set", name, "--keep-days", "30", "--data"]);
        command.arg(folder.path());
        assert!(!run_in_terminal(&mut command, "n").unwrap().success());
        assert!(
            run_in_terminal(command.arg("--yes"), "n")
                .unwrap()
                .success()
        );
        server.join().unwrap();
    }
}

#[test]
fn domain_show_counts_unless_a_large_domain_has_a_recent_count() {
    const PATH: &str = "> GET /v1/domains/a.example";
    let now = jiff::Timestamp::now().as_second();
    let figures = |query: &str, accounts: u32, hours: i64| {
        let figures = serde_json::json!({
            "accounts": accounts, "aliases": 0, "used": { "messages": 0, "octets": 0 },
            "disabled": 0, "full": 0, "awaiting_import": 0, "old_hashes": 0,
            "is_sortable": false, "counted_at": now - hours * 3600,
        });
        format!("{PATH}/figures{query} 200 {figures}")
    };
    let domain = LATEST
        .lines()
        .find(|line| line.starts_with(&format!("{PATH} ")))
        .unwrap();
    let fresh = figures("?fresh=true", 7, 0);

    for (flag, last, is_kept) in [
        (None, figures("", 10_001, 20), true),
        (None, figures("", 10_001, 26), false),
        (None, figures("", 10_000, 0), false),
        (Some("--count"), String::new(), false),
        (Some("--json"), String::new(), false),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let socket = UnixListener::bind(folder.path().join("admin.sock")).unwrap();
        let exchanges = format!("{domain}\n{last}\n{fresh}");
        std::thread::spawn(move || serve(&socket, &exchanges));

        let mut command = cassmail(&["domain", "show", "a.example", "--data"]);
        let shown = run_with(command.arg(folder.path()).args(flag), b"").stdout;
        assert_eq!(
            shown.contains("to count again: --count"),
            is_kept,
            "{shown}"
        );
        let is_counted = shown.contains("accounts    7") || shown.contains(r#""accounts": 7"#);
        assert_eq!(is_counted, !is_kept, "{shown}");
    }
}
