//! The binary: the command line, the start-up, and the wiring in which each setting of the
//! configuration becomes an option of a crate. It makes no decisions about mail.
//!
//! Read first: `server/serve.rs` from top to bottom, to see how the parts are connected.
//!
//! A module imports only from its own row and from the rows below it:
//!
//! | Modules | Job |
//! |---|---|
//! | `main` | Parses the command line and runs the command |
//! | `commands/`, `server/` | The commands; `cassmail serve` |
//! | `cli/`, `wiring/` | Arguments and their help; settings become options |
//! | `settings`, `paths`, `data_folder`, `store_owner` | Load settings; prepare the data folder |
//! | `print`, `exit` | Output and exit codes |

mod cli;
mod commands;
mod data_folder;
mod exit;
mod paths;
mod print;
mod server;
mod settings;
mod store_owner;
mod wiring;

use std::process::ExitCode;

use cassmail_admin::Client;
use cassmail_sendmail::Mode;
use tokio::runtime::{Builder, Runtime};

use crate::cli::{Cli, Command};
use crate::commands::{administrators, connect, directory, owner_process};
use crate::exit::{Failure, Outcome};
use crate::server::serve;
use crate::server::signals::Signals;
use crate::settings::Target;

/// Returns memory to the system when connections end. The allocator of the C library keeps the
/// memory of thousands of connections, since something small always lives above it: see ADR 22.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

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
    let mut target = cli.target;
    target.check()?;
    // Without `--config`, `serve` uses the defaults, as containers need; the systemd unit names the
    // file.
    if !matches!(
        cli.command,
        Command::Serve(_) | Command::Setup(_) | Command::Sendmail(_)
    ) {
        let is_named = target.config.is_some() || target.data.is_some();
        target = target.or_installed();
        if !is_named && cli.command.uses_target() {
            settings::mention_store_here(&target);
        }
    }
    let target = &target;
    match cli.command {
        Command::Setup(args) => commands::setup::run(target, &args),
        Command::Serve(how) => {
            // Before anything else, so that no signal is missed.
            let signals = Signals::listen()?;
            let (runtime, admin_runtime) = (runtime()?, admin_runtime()?);
            let served = serve::serve(target, how, signals, admin_runtime.handle());
            let served = runtime.block_on(served);
            // Blocking tasks, such as opening a store, could continue for hours after a signal. Do
            // not wait for them: they end with the process.
            admin_runtime.shutdown_background();
            runtime.shutdown_background();
            served
        }
        Command::Config(command) => commands::config::run(target, command, || {
            call(
                target,
                commands::server::certificate,
                cli::CertificateCommand::Reload,
            )
        }),
        Command::Domain(command @ cli::DomainCommand::Add { .. }) => {
            connect::with_client_of_new(&runtime()?, target, async |client| {
                directory::domain(client, command).await
            })
        }
        Command::Domain(command) => call(target, directory::domain, command),
        Command::Account(command) => {
            directory::check(&command)?;
            call(target, directory::account, command)
        }
        Command::Alias(command) => call(target, directory::alias, command),
        Command::Search(args) => call(target, directory::search, args),
        Command::Mailbox(command) => {
            if matches!(command, cli::MailboxCommand::Import(_)) {
                lower_priority(IMPORT_NICENESS);
            }
            connect::with_client_and_settings(&runtime()?, target, async |client, settings| {
                commands::mailbox::run(client, settings, command).await
            })
        }
        Command::Admin(cli::AdminCommand::Roles) => {
            administrators::roles();
            Ok(())
        }
        Command::Admin(cli::AdminCommand::Scopes) => {
            administrators::scopes();
            Ok(())
        }
        Command::Admin(command) => {
            administrators::check(&command)?;
            call(target, administrators::admin, command)
        }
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
        Command::Relay(command) => call(target, commands::relay::run, command),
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

/// Runs a command that is a client of the admin API.
fn call<A>(target: &Target, command: impl AsyncFnOnce(&Client, A) -> Outcome, args: A) -> Outcome {
    connect::with_client(&runtime()?, target, async |client| {
        command(client, args).await
    })
}

/// The runtime for sessions, with a worker thread for every second processor: the store, the log
/// and password hashes have their own threads. Measured on two processors: one worker instead of
/// two takes a quarter less processor time for a POP3 poll, and a tenth less for a message, since
/// sessions do not move between threads.
fn runtime() -> Outcome<Runtime> {
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    build_runtime(Builder::new_multi_thread().worker_threads(processors.div_ceil(2)))
}

/// The runtime for the admin API and imported mail. Its one thread has a lower priority than
/// sessions, so that neither a long list nor an import delays users.
fn admin_runtime() -> Outcome<Runtime> {
    let mut builder = Builder::new_multi_thread();
    builder.worker_threads(1).thread_name("admin");
    build_runtime(builder.on_thread_start(|| lower_priority(ADMIN_NICENESS)))
}

/// Added to the nice value of the thread that answers administrators: it gets a third of the time
/// of a session that needs the same processor.
const ADMIN_NICENESS: i32 = 5;

/// Added to the nice value of `mailbox import`, which can take hours: it gets a tenth of the time
/// of a session that needs the same processor.
const IMPORT_NICENESS: i32 = 10;

/// Lowers the priority of this thread, and of those that it starts.
fn lower_priority(by: i32) {
    // If the system refuses, the thread keeps its priority, which does no harm.
    let _ = rustix::process::nice(by);
}

fn build_runtime(builder: &mut Builder) -> Outcome<Runtime> {
    let runtime = builder.enable_all().build();
    runtime.map_err(|error| {
        Failure::software(anyhow::Error::new(error).context("failed to start the runtime"))
    })
}
