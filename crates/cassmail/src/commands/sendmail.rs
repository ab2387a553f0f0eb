//! `sendmail`, `mailq` and `newaliases`: for every user of the machine, and without the server.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};

use cassmail_mail::UnixTime;
use cassmail_net::ProcessClock;
use cassmail_sendmail::{
    DropFolder, Invocation, Mode, SendmailError, serve_smtp, submit, user_name,
};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::settings::{self, Target};
use cassmail_server::{paths, print};
use clap::Parser as _;

use crate::cli::Cli;

/// The mode and the arguments, if the command line is one of `sendmail`. Clap must not parse them,
/// since it would take `-h` and `--` for its own.
pub(crate) fn recognize(words: &[OsString]) -> Option<(Mode, &[OsString])> {
    let (program, arguments) = words.split_first()?;
    if let Some(mode) = Path::new(program)
        .file_name()?
        .to_str()
        .and_then(Mode::of_program)
    {
        return Some((mode, arguments));
    }
    let (command, arguments) = arguments.split_first()?;
    let asks_for_help = matches!(arguments, [only] if only == "--help" || only == "-h");
    (command == "sendmail" && !asks_for_help).then_some((Mode::Submit, arguments))
}

/// Runs `sendmail`; `config` is the file that was named in front of the command. `mailq` lists
/// the queue through `run_command`, which runs any other command line.
pub(crate) fn run(
    mode: Mode,
    arguments: &[OsString],
    config: Option<PathBuf>,
    run_command: fn(Cli) -> Outcome,
) -> Outcome {
    let call = Invocation::parse(mode, arguments)?;
    let target = Target {
        config: call.config.clone().or(config),
        data: None,
    };
    let clock = ProcessClock::system();
    let now = || UnixTime::from_micros(clock.wall_micros());
    match call.mode {
        Mode::Submit => submit(&drop_folder(&target)?, call, &mut io::stdin().lock(), &now)?,
        Mode::Smtp => serve_smtp(
            &drop_folder(&target)?,
            &mut io::stdin().lock(),
            &mut io::stdout(),
            &now,
        )?,
        Mode::List => {
            list(&drop_folder(&target)?, now())?;
            list_queue(target, run_command);
        }
        Mode::NewAliases => {
            print::remark(
                "cassmail does not read /etc/aliases; create aliases with: cassmail alias add",
            );
        }
        Mode::RunQueue => {
            print::remark("the server processes its queues itself; to hurry: cassmail queue retry");
        }
    }
    Ok(())
}

fn drop_folder(target: &Target) -> Outcome<DropFolder> {
    let Some(path) = drop_dir(target)? else {
        let text = "this server accepts no mail from sendmail, since drop_dir is empty";
        return Err(Failure::unavailable(anyhow::anyhow!(text)));
    };
    let folder = DropFolder::open(&path).map_err(|_| SendmailError::Misconfigured(path))?;
    Ok(folder.with_max_message_size(max_message_size(configuration(target))))
}

/// `smtp.max_message_size` in bytes; none if this user cannot read the configuration.
fn max_message_size(configuration: &Path) -> Option<u64> {
    std::fs::File::open(configuration).ok()?;
    let settings = settings::load_only("smtp.max_message_size", configuration).ok()?;
    Some(settings.smtp.max_message_size.0)
}

/// The setting `drop_dir`. Mail must not get lost while the installed file has a mistake in another
/// setting, or if a user has no access to it.
fn drop_dir(target: &Target) -> Outcome<Option<PathBuf>> {
    let settings = match target.config {
        Some(_) => settings::load(target)?.settings,
        None => settings::load_only("drop_dir", configuration(target))?,
    };
    Ok(settings.identity.drop_dir)
}

fn configuration(target: &Target) -> &Path {
    let named = target.config.as_deref();
    named.unwrap_or(Path::new(paths::INSTALLED_CONFIGURATION))
}

/// Prints the messages in the drop folder that this user may see.
fn list(folder: &DropFolder, now: UnixTime) -> Outcome {
    let scan = folder.scan(now).map_err(Failure::unavailable)?;
    let mut count = 0;
    for (user, entries) in &scan.waiting {
        let user = user_name(*user);
        for entry in entries {
            // The server may have picked it up meanwhile.
            let Ok(envelope) = folder.envelope(entry) else {
                continue;
            };
            let waiting = envelope.recipients.iter().filter(|to| !to.is_done);
            let waiting: Vec<_> = waiting.map(|to| to.address.to_string()).collect();
            let time = super::output::moment(entry.dropped_at.as_secs());
            let (name, size) = (&entry.name, entry.size);
            print::data(format!(
                "{name}\t{user}\t{time}\t{size}\t{}",
                waiting.join(" ")
            ));
            count += 1;
        }
    }
    let count = print::count(count, "message waits", "messages wait");
    print::remark(format!("{count} in the drop folder"));
    Ok(())
}

/// Prints the mail that waits for other servers, which only root may see.
fn list_queue(target: Target, run_command: fn(Cli) -> Outcome) {
    if !rustix::process::geteuid().is_root() {
        return print::remark(
            "to see the mail of all users, and that for other servers: sudo mailq",
        );
    }
    let command = Cli::parse_from(["cassmail", "queue", "list"]).command;
    if let Err(failure) = run_command(Cli { target, command }) {
        let reason = failure.reason();
        print::remark(format!(
            "warning: mail for other servers is not listed: {reason}"
        ));
    }
}
