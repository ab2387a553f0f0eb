//! The binary: the command line. `cassmail-server` has the start-up and the wiring.
//!
//! Read first: `run`, which has a line for each command. `cli/` has the arguments with their help,
//! and `commands/` the commands.

mod cli;
mod commands;

use std::process::ExitCode;

use cassmail_admin::Client;
use cassmail_sendmail::Mode;
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use cassmail_server::runtime::{lower_priority, runtime};
use cassmail_server::settings::{self, Target};

use crate::cli::{Cli, Command};
use crate::commands::{administrators, connect, directory, owner_process};

/// Added to the nice value of `mailbox import`, which can take hours: it gets a tenth of the time
/// of a session that needs the same processor.
const IMPORT_NICENESS: i32 = 10;

fn main() -> ExitCode {
    let words: Vec<_> = std::env::args_os().collect();
    let outcome = match commands::sendmail::recognize(&words) {
        Some((mode, arguments)) => commands::sendmail::run(mode, arguments, None, run),
        None => run(cli::parse()),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            print::remark(failure.line());
            failure.code()
        }
    }
}

fn run(cli: Cli) -> Outcome {
    let target = &resolve_target(cli.target, &cli.command)?;

    match cli.command {
        Command::Setup(args) => commands::setup::run(target, &args),
        Command::Serve(how) => cassmail_server::serve(target, how),
        Command::Config(command) => run_config(target, command),
        Command::Domain(command) => run_domain(target, command),
        Command::Account(command) => {
            directory::check(&command)?;
            call(target, directory::account, command)
        }
        Command::Alias(command) => call(target, directory::alias, command),
        Command::Ldap(command) => call(target, commands::ldap::run, command),
        Command::Search(args) => call(target, directory::search, args),
        Command::Mailbox(command) => run_mailbox(target, command),
        Command::Admin(command) => run_admin(target, command),
        Command::Trash(command) => call(target, commands::trash::run, command),
        Command::Token(command) => call(target, administrators::token, command),
        Command::Audit(args) => call(target, administrators::audit, args),
        Command::Retention {
            domain,
            all,
            confirm_clock,
        } => connect::with_client(&runtime()?, target, async |client| {
            if confirm_clock {
                return commands::retention::confirm_clock(client).await;
            }
            commands::retention::show(client, domain, all).await
        }),
        Command::Outbound(command) => call(target, commands::dns::outbound, command),
        Command::Sendmail(args) => {
            commands::sendmail::run(Mode::Submit, &args.arguments, target.config.clone(), run)
        }
        Command::Inbound(command) => call(target, commands::inbound::run, command),
        Command::Encryption(command) => call(target, commands::encryption::run, command),
        Command::Relay(command) => call(target, commands::relay::run, command),
        Command::Status(args) if args.check => commands::monitoring::check(target, args.json),
        Command::Status(args) if args.test_notice => {
            commands::monitoring::test_notice(target, args.json)
        }
        Command::Status(args) => call(target, commands::status::status, args),
        Command::Traffic(args) => call(target, commands::status::traffic, args),
        Command::Jobs(args) => call(target, commands::status::jobs, args),
        Command::Cluster(args) => call(target, commands::status::cluster, args),
        Command::Node(command) => call(target, commands::server::node, command),
        Command::Ban(command) => call(target, commands::server::ban, command),
        Command::Session(command) => call(target, commands::server::session, command),
        Command::Certificate(command) => call(target, commands::server::certificate, command),
        Command::Completions { shell } => {
            commands::help::completions(shell);
            Ok(())
        }
        Command::Man {
            all: Some(folder), ..
        } => commands::help::manuals(&folder),
        Command::Man { words, all: None } => commands::help::manual(&words),
        Command::Message(cli::MessageCommand::Trace(args)) => {
            call(target, commands::message::trace, &args)
        }
        Command::Queue(args) => call(target, commands::queue::run, args),
        Command::Store(command) => commands::store::run(&runtime()?, target, command),
        Command::Copy(what) => commands::copy::run(&runtime()?, &what),
        Command::Scrub(how) => commands::scrub::run(&runtime()?, target, &how),
        Command::OwnerProcess => owner_process::run(&runtime()?, target.clone()),
        Command::Version => {
            print::data(concat!("cassmail ", env!("CARGO_PKG_VERSION")));
            Ok(())
        }
    }
}

/// Checks `--config` and `--data`. Without them, most commands use the installed configuration.
fn resolve_target(target: Target, command: &Command) -> Outcome<Target> {
    target.check()?;

    // Without `--config`, `serve` uses the defaults, as containers need; the systemd unit names the
    // file.
    if matches!(
        command,
        Command::Serve(_) | Command::Setup(_) | Command::Sendmail(_)
    ) {
        return Ok(target);
    }

    let is_named = target.config.is_some() || target.data.is_some();
    let target = target.or_installed();
    if !is_named && command.uses_target() {
        settings::mention_store_here(&target);
    }
    Ok(target)
}

fn run_config(target: &Target, command: cli::ConfigCommand) -> Outcome {
    let reload = || {
        call(
            target,
            commands::server::certificate,
            cli::CertificateCommand::Reload,
        )
    };
    commands::config::run(target, command, reload)
}

/// Runs a `domain` command. Only `domain add` creates a missing data folder.
fn run_domain(target: &Target, command: cli::DomainCommand) -> Outcome {
    if matches!(command, cli::DomainCommand::Add { .. }) {
        connect::with_client_of_new(&runtime()?, target, async |client| {
            directory::domain(client, command).await
        })
    } else {
        call(target, directory::domain, command)
    }
}

fn run_mailbox(target: &Target, command: cli::MailboxCommand) -> Outcome {
    if matches!(command, cli::MailboxCommand::Import(_)) {
        lower_priority(IMPORT_NICENESS);
    }

    connect::with_client_and_settings(&runtime()?, target, async |client, settings| {
        commands::mailbox::run(client, settings, command).await
    })
}

/// Runs an `admin` command. The lists of roles and permissions need no store.
fn run_admin(target: &Target, command: cli::AdminCommand) -> Outcome {
    match command {
        cli::AdminCommand::Roles => administrators::roles(),
        cli::AdminCommand::Scopes => administrators::scopes(),
        command => {
            administrators::check(&command)?;
            call(target, administrators::admin, command)?;
        }
    }
    Ok(())
}

/// Runs a command that is a client of the admin API.
fn call<A>(target: &Target, command: impl AsyncFnOnce(&Client, A) -> Outcome, args: A) -> Outcome {
    connect::with_client(&runtime()?, target, async |client| {
        command(client, args).await
    })
}
