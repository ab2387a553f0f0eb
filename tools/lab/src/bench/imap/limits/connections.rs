//! Passes the limits of connections, of logins, and of the memory that connections hold.

use std::io::Write as _;
use std::net::Ipv4Addr;

use anyhow::{Result, ensure};
use cassmail_testbed::{ImapConnection, Wait, monitoring_page};

use super::{ACCOUNTS, Attempt, Scene, attempt, login_command};
use crate::bench::measure::RUN_TIMEOUT;

pub(super) fn pass_all(scene: &Scene) -> Result<()> {
    for pass in [
        pass_strangers_of_a_source,
        pass_connections_of_a_source,
        pass_rate_of_a_source,
        pass_all_connections,
        pass_sessions_of_an_account,
        pass_refused_logins,
        pass_memory,
    ] {
        wait_until_unconnected(scene)?;
        pass(scene)?;
    }
    wait_until_unconnected(scene)
}

/// Waits until the server has noticed that all clients have left.
fn wait_until_unconnected(scene: &Scene) -> Result<()> {
    let address = (Ipv4Addr::LOCALHOST, scene.metrics).into();
    let has_no_session = || {
        let page = monitoring_page(address, "/metrics");
        page.is_ok_and(|(_, page)| page.contains("cassmail_sessions_open{protocol=\"imap\"} 0\n"))
    };
    ensure!(
        Wait::up_to(RUN_TIMEOUT).is_met(has_no_session),
        "sessions stay open"
    );
    Ok(())
}

/// Connects, and keeps the connection in `open`.
fn connect(scene: &Scene, source: Ipv4Addr, open: &mut Vec<ImapConnection>) -> Attempt {
    let greeted = ImapConnection::greeted(scene.wire(source)?);
    let kept = greeted.map(|connection| open.push(connection));
    Ok(kept.map_err(|refusal| refusal.to_string()))
}

fn pass_strangers_of_a_source(scene: &Scene) -> Result<()> {
    let source = scene.new_source();
    let mut open = Vec::new();
    scene.pass("connections without a login", "BYE", 100..=100, |_| {
        connect(scene, source, &mut open)
    })
}

fn pass_connections_of_a_source(scene: &Scene) -> Result<()> {
    let source = scene.new_source();
    let mut open = Vec::new();
    scene.pass("connections of a source", "BYE", 1000..=1000, |number| {
        let connected = connect(scene, source, &mut open)?;
        if let Some(session) = open.last_mut().filter(|_| connected.is_ok()) {
            session.command(login_command(number % ACCOUNTS + 1))?;
        }
        Ok(connected)
    })
}

fn pass_rate_of_a_source(scene: &Scene) -> Result<()> {
    let source = scene.new_source();
    scene.pass("its connections in a minute", "BYE", 1000..=2000, |_| {
        let mut open = Vec::new();
        let connected = connect(scene, source, &mut open)?;
        for mut session in open {
            session.command("LOGOUT")?;
        }
        Ok(connected)
    })
}

fn pass_all_connections(scene: &Scene) -> Result<()> {
    let mut open = Vec::new();
    scene.pass("all connections", "BYE", 5000..=5000, |_| {
        connect(scene, scene.new_source(), &mut open)
    })
}

fn pass_sessions_of_an_account(scene: &Scene) -> Result<()> {
    let mut open = Vec::new();
    scene.pass("sessions of an account", "NO", 100..=100, |_| {
        attempt(open.push_mut(scene.connect()?), &login_command(1))
    })
}

/// Each refusal is delayed on purpose, so only the end of the connection is timed.
fn pass_refused_logins(scene: &Scene) -> Result<()> {
    let mut stranger = scene.connect()?;
    for _ in 0..6 {
        let _refusal = stranger.try_command("LOGIN nobody@example.org wrong")?;
    }
    scene.pass("refused logins", "closed", 0..=0, |_| {
        Ok(closed_if(stranger.command("NOOP").is_err()))
    })
}

/// Twice as many bytes of unfinished commands as all connections may hold.
fn pass_memory(scene: &Scene) -> Result<()> {
    const CONNECTIONS: u32 = 300;
    let unfinished = format!("tag FETCH {}", "1,".repeat(450_000));

    let mut open = Vec::new();
    scene.pass("memory for commands", "closed", 0..=CONNECTIONS, |number| {
        if number == CONNECTIONS {
            let is_closed = |session: &mut ImapConnection| session.try_command("").is_err();
            return Ok(closed_if(open.iter_mut().any(is_closed)));
        }

        let mut wire = scene.wire(scene.new_source())?;
        let login = login_command(number % ACCOUNTS + 1);
        // The server may close the connection at any time.
        let _ = wire.write_all(format!("login {login}\r\n{unfinished}").as_bytes());
        open.extend(ImapConnection::greeted(wire));
        Ok(Ok(()))
    })
}

fn closed_if(is_closed: bool) -> Result<(), String> {
    if is_closed {
        Err("closed".to_owned())
    } else {
        Ok(())
    }
}
