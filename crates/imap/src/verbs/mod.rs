//! Carries out commands: the first step of each.
//!
//! | state | commands | file |
//! |---|---|---|
//! | any | CAPABILITY, ID, LOGOUT, NOOP | here |
//! | before the login | STARTTLS, LOGIN, AUTHENTICATE | `login.rs` |
//! | after the login | SELECT, EXAMINE, STATUS | `select.rs` |
//! | | LIST, LSUB | `list/` |
//! | | NAMESPACE, CREATE, DELETE, RENAME, SUBSCRIBE, UNSUBSCRIBE | `folders.rs` |
//! | | APPEND; IDLE; the commands of QUOTA | `append.rs`; `idle.rs`; `quota.rs` |
//! | selected | FETCH; SEARCH, SORT; STORE | `fetch/`; `search/`; `store.rs` |
//! | | EXPUNGE, CLOSE; COPY, MOVE; CHECK, UNSELECT | `expunge.rs`; `copy.rs`; here |
//!
//! A command on messages begins with a refresh of its folder, and ends with the announcement of
//! what has changed: see `messages.rs`.

mod append;
mod copy;
mod expunge;
mod fetch;
mod folders;
mod idle;
mod list;
mod login;
mod messages;
mod quota;
mod search;
mod select;
mod store;

use cassmail_mail::FolderName;
use cassmail_wire::CloseReason;

pub(crate) use self::fetch::OpenMessage;
use crate::capability::capabilities;
use crate::command::{
    Access, AccountCommand, AnyCommand, Command, CommandError, LoginCommand, NameArgument,
    SelectedCommand,
};
use crate::job::{Context, Next, ask};
use crate::question::{Answer, FolderChange, Question, Refusal};
use crate::response::Completion;

/// Begins a command, if the state of the session allows it.
pub(crate) fn execute(command: Command, context: &mut Context<'_>) -> Next {
    let state = &mut *context.state;
    let is_fetch = matches!(command, Command::Selected(SelectedCommand::Fetch(..)));
    if !is_fetch && state.open_message.take().is_some() {
        return ask!(Question::CloseMessage, |Answer::Done, context| {
            execute(command, context)
        });
    }

    let wrong_state = |why| Next::Invalid(CommandError::State(why));
    match (command, state.is_logged_in, state.access) {
        (Command::Any(command), ..) => in_any_state(&command, context),
        (Command::Login(command), false, _) => before_login(command, context),
        (Command::Login(_), true, _) => wrong_state("already logged in"),
        (Command::Account(_) | Command::Selected(_), false, _) => wrong_state("log in first"),
        (Command::Account(command), true, _) => after_login(command, context),
        (Command::Selected(command), true, Some(access)) => in_folder(command, access, context),
        (Command::Selected(_), true, None) => wrong_state("select a folder first"),
    }
}

fn in_any_state(command: &AnyCommand, context: &mut Context<'_>) -> Next {
    match command {
        AnyCommand::Capability => {
            let capabilities = capabilities(context);
            context.output.line(format_args!("* {capabilities}"));
            Next::ok("capabilities listed")
        }
        AnyCommand::Id => {
            context.output.line("* ID (\"name\" \"cassmail\")");
            Next::ok("identified")
        }
        // RFC 3501 6.1.3.
        AnyCommand::Logout => {
            context.output.line("* BYE logging out");
            Next::Last(Completion::ok("logged out"), CloseReason::Quit)
        }
        AnyCommand::Noop if context.state.access.is_some() => messages::poll(),
        AnyCommand::Noop => Next::ok("done"),
    }
}

fn before_login(command: LoginCommand, context: &mut Context<'_>) -> Next {
    match command {
        LoginCommand::StartTls => login::start_tls(context),
        _ if !context.may_log_in() => login::refuse_in_clear(context),
        LoginCommand::Login(attempt) => login::log_in(attempt, context),
        LoginCommand::Authenticate(name, initial) => {
            login::authenticate(&name, initial.as_ref(), context)
        }
    }
}

fn after_login(command: AccountCommand, context: &mut Context<'_>) -> Next {
    match command {
        AccountCommand::Select(name, access) => select::select(name, access, context),
        AccountCommand::Status(name, items) => with_name(name, |name| select::status(name, items)),
        AccountCommand::Create(name) => change(name, FolderChange::Create),
        AccountCommand::Delete(name) => with_name(name, folders::delete),
        AccountCommand::Rename(from, to) => with_name(from, |from| {
            change(to, |to| FolderChange::Rename { from, to })
        }),
        AccountCommand::Subscribe(name) => change(name, FolderChange::Subscribe),
        AccountCommand::Unsubscribe(name) => change(name, FolderChange::Unsubscribe),
        AccountCommand::List(request) => list::list(list::Verb::List, request, context),
        AccountCommand::Lsub(request) => list::list(list::Verb::Lsub, request, context),
        AccountCommand::Namespace => folders::namespace(context),
        AccountCommand::Append(name, upload) => {
            with_name(name, |name| append::append(name, upload, context))
        }
        AccountCommand::Idle => idle::idle(context),
        AccountCommand::GetQuota(root) => quota::get_quota(&root),
        AccountCommand::GetQuotaRoot(name) => with_name(name, quota::get_quota_root),
        AccountCommand::SetQuota => quota::set_quota(),
    }
}

fn in_folder(command: SelectedCommand, access: Access, context: &mut Context<'_>) -> Next {
    use SelectedCommand::{Check, Close, Copy, Expunge, Fetch, Move, Search, Store, Unselect};

    match (command, access) {
        (Check, _) => messages::poll(),
        (Unselect, _) | (Close, Access::ReadOnly) => {
            select::unselect(Completion::ok("folder closed"), context)
        }
        (Expunge(_) | Store(..) | Move(..), Access::ReadOnly) => {
            Next::Done(Completion::read_only())
        }
        (Close, Access::ReadWrite) => expunge::close(),
        (Expunge(set), Access::ReadWrite) => expunge::expunge(set),
        (Store(set, change, echo), Access::ReadWrite) => store::store(set, change, echo),
        (Move(set, name), Access::ReadWrite) => {
            with_name(name, |name| copy::begin(copy::Mode::Move, set, name))
        }
        (Copy(set, name), _) => with_name(name, |name| copy::begin(copy::Mode::Copy, set, name)),
        (Fetch(set, items), _) => fetch::fetch(set, items, access),
        (Search(request), _) => search::search(request),
    }
}

/// Refuses a name that no folder can have.
fn with_name(name: NameArgument, then: impl FnOnce(FolderName) -> Next) -> Next {
    name.map_or_else(|error| Next::refused(Refusal::Name(error)), then)
}

fn change(name: NameArgument, change: impl FnOnce(FolderName) -> FolderChange) -> Next {
    with_name(name, |name| folders::change(change(name)))
}
