//! Commands and their grammar (RFC 3501 9). Verbs and their options are read in any case.

mod date;
mod fetch;
mod list;
mod parser;
mod search;
mod sequence_set;
mod sort;

use cassmail_mail::{
    Attributes, FlagChange, FlagError, Flags, FolderName, FolderNameError, Secret,
};
use cassmail_wire::sasl::{self, LoginAttempt};

pub(crate) use self::date::{MONTHS, utc};
pub(crate) use self::fetch::{FetchItem, FetchItems, Section, SectionFetch, SectionKind};
pub(crate) use self::list::ListRequest;
use self::parser::{Parsed, Parser};
pub(crate) use self::search::{Comparison, ResultForm, ResultOptions, SearchKey, SearchRequest};
pub(crate) use self::sequence_set::{Numbering, SequenceSet};
pub(crate) use self::sort::{SortCriterion, SortKey};
use crate::question::Upload;

/// A command without its tag.
#[derive(Debug)]
pub(crate) enum Command {
    Any(AnyCommand),
    Login(LoginCommand),
    Account(AccountCommand),
    Selected(SelectedCommand),
}

/// A command of any state (RFC 3501 6.1).
#[derive(Debug)]
pub(crate) enum AnyCommand {
    Capability,
    Id,
    Logout,
    Noop,
}

/// A command before the login (RFC 3501 6.2).
#[derive(Debug)]
pub(crate) enum LoginCommand {
    StartTls,
    /// The mechanism, and the initial response.
    Authenticate(String, Option<Secret>),
    Login(LoginAttempt),
}

/// A command after the login (RFC 3501 6.3).
#[derive(Debug)]
pub(crate) enum AccountCommand {
    Select(NameArgument, Access),
    Create(NameArgument),
    Delete(NameArgument),
    Rename(NameArgument, NameArgument),
    Subscribe(NameArgument),
    Unsubscribe(NameArgument),
    List(ListRequest),
    Lsub(ListRequest),
    Namespace,
    Status(NameArgument, Vec<StatusItem>),
    /// The message has not arrived yet.
    Append(NameArgument, Upload),
    Idle,
    GetQuota(Vec<u8>),
    GetQuotaRoot(NameArgument),
    SetQuota,
}

/// A command that needs a selected folder (RFC 3501 6.4).
#[derive(Debug)]
pub(crate) enum SelectedCommand {
    Check,
    Close,
    Unselect,
    /// With a set, it is UID EXPUNGE.
    Expunge(Option<SequenceSet>),
    /// SEARCH or SORT.
    Search(SearchRequest),
    Fetch(SequenceSet, FetchItems),
    Store(SequenceSet, FlagChange, Echo),
    Copy(SequenceSet, NameArgument),
    Move(SequenceSet, NameArgument),
}

/// Whether a session may change its selected folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    ReadWrite,
    ReadOnly,
}

/// Whether STORE answers with the new flags.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Echo {
    Flags,
    Silent,
}

/// The name of a mail folder. One that no folder can have is refused with NO, not with BAD.
pub(crate) type NameArgument = Result<FolderName, FolderNameError>;

/// What STATUS can be asked for (RFC 3501 6.3.10, RFC 7889 3.1).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StatusItem {
    Messages,
    Recent,
    UidNext,
    UidValidity,
    Unseen,
    AppendLimit,
}

impl StatusItem {
    const ALL: [Self; 6] = [
        Self::Messages,
        Self::Recent,
        Self::UidNext,
        Self::UidValidity,
        Self::Unseen,
        Self::AppendLimit,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Messages => "MESSAGES",
            Self::Recent => "RECENT",
            Self::UidNext => "UIDNEXT",
            Self::UidValidity => "UIDVALIDITY",
            Self::Unseen => "UNSEEN",
            Self::AppendLimit => "APPENDLIMIT",
        }
    }
}

/// Why a command is invalid. The text is sent to the client, and has nothing that it wrote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    /// The verb is not known.
    #[error("unknown command")]
    Unknown,
    /// The text lacks this.
    #[error("syntax error: expected {0}")]
    Expected(&'static str),
    /// The text ends with the announcement of a literal that it needs.
    #[error("syntax error: expected the data of a literal")]
    LiteralMissing,
    /// The command has more than this number of bytes.
    #[error("command longer than {0} bytes")]
    TooLong(usize),
    /// The command has more than this number of these things.
    #[error("a command can have at most {0} {1}")]
    TooMany(usize, &'static str),
    /// A flag is invalid.
    #[error(transparent)]
    Flag(#[from] FlagError),
    /// SEARCH names a character set that is not supported.
    #[error("unsupported character set")]
    Charset,
    /// No message has a number that the command names.
    #[error("no message has this number")]
    NoSuchNumber,
    /// The state of the session does not allow the command, for this reason.
    #[error("{0}")]
    State(&'static str),
    /// A response in AUTHENTICATE is malformed.
    #[error("malformed response")]
    BadResponse,
}

/// The tag at the beginning of a command; none if it has no valid one.
pub(crate) fn tag_of(text: &[u8]) -> Option<&str> {
    Parser::new(text).tag().ok()
}

/// Whether the beginning of a command shows that it is AUTHENTICATE.
pub(crate) fn is_authenticate(text: &[u8]) -> bool {
    let mut parser = Parser::new(text);
    parser.tag().is_ok() && parser.skip(b' ') && parser.skip_word("AUTHENTICATE")
}

/// Reads a command with its tag and its line end. APPEND ends with the announcement of its message.
pub(crate) fn parse(text: &[u8]) -> Parsed<Command> {
    let mut parser = Parser::new(text);
    parser.tag()?;
    parser.space()?;

    let command = parser.command()?;
    parser.end()?;
    Ok(command)
}

impl Parser<'_> {
    fn command(&mut self) -> Parsed<Command> {
        use AccountCommand as Account;
        use SelectedCommand as Selected;

        Ok(match self.word("a command")?.as_str() {
            "CAPABILITY" => Command::Any(AnyCommand::Capability),
            "ID" => Command::Any(self.id()?),
            "LOGOUT" => Command::Any(AnyCommand::Logout),
            "NOOP" => Command::Any(AnyCommand::Noop),

            "STARTTLS" => Command::Login(LoginCommand::StartTls),
            "AUTHENTICATE" => Command::Login(self.authenticate()?),
            "LOGIN" => Command::Login(self.login()?),

            "SELECT" => Command::Account(Account::Select(self.folder()?, Access::ReadWrite)),
            "EXAMINE" => Command::Account(Account::Select(self.folder()?, Access::ReadOnly)),
            "CREATE" => Command::Account(Account::Create(self.folder()?)),
            "DELETE" => Command::Account(Account::Delete(self.folder()?)),
            "RENAME" => Command::Account(Account::Rename(self.folder()?, self.folder()?)),
            "SUBSCRIBE" => Command::Account(Account::Subscribe(self.folder()?)),
            "UNSUBSCRIBE" => Command::Account(Account::Unsubscribe(self.folder()?)),
            "LIST" => Command::Account(Account::List(self.list_request()?)),
            "LSUB" => Command::Account(Account::Lsub(self.lsub_request()?)),
            "NAMESPACE" => Command::Account(Account::Namespace),
            "STATUS" => Command::Account(self.status()?),
            "APPEND" => Command::Account(self.append()?),
            "IDLE" => Command::Account(Account::Idle),
            "GETQUOTA" => Command::Account(Account::GetQuota(self.space()?.astring()?)),
            "GETQUOTAROOT" => Command::Account(Account::GetQuotaRoot(self.folder()?)),
            "SETQUOTA" => Command::Account(self.set_quota()?),

            "CHECK" => Command::Selected(Selected::Check),
            "CLOSE" => Command::Selected(Selected::Close),
            "UNSELECT" => Command::Selected(Selected::Unselect),
            "EXPUNGE" => Command::Selected(Selected::Expunge(None)),
            "UID" => {
                let verb = self.space()?.word("a command")?;
                Command::Selected(self.message_command(&verb, Numbering::Uids)?)
            }
            verb => Command::Selected(self.message_command(verb, Numbering::Sequence)?),
        })
    }

    /// The commands that can follow `UID` (RFC 3501 6.4.8, RFC 4315 2.1, RFC 6851 3.2).
    fn message_command(&mut self, verb: &str, numbering: Numbering) -> Parsed<SelectedCommand> {
        let set = |parser: &mut Self| parser.space()?.sequence_set(numbering);
        Ok(match verb {
            "EXPUNGE" => SelectedCommand::Expunge(Some(set(self)?)),
            "SEARCH" => SelectedCommand::Search(self.search_request(numbering)?),
            "SORT" => SelectedCommand::Search(self.sort_request(numbering)?),
            "FETCH" => SelectedCommand::Fetch(set(self)?, self.space()?.fetch_items()?),
            "STORE" => {
                let set = set(self)?;
                let (change, echo) = self.space()?.flag_change()?;
                SelectedCommand::Store(set, change, echo)
            }
            "COPY" => SelectedCommand::Copy(set(self)?, self.folder()?),
            "MOVE" => SelectedCommand::Move(set(self)?, self.folder()?),
            _ => return Err(CommandError::Unknown),
        })
    }

    /// A space and the name of a folder. A separator at its end only says that the client wants to
    /// create folders below it (RFC 3501 6.3.3).
    fn folder(&mut self) -> Parsed<NameArgument> {
        let written = self.space()?.astring()?;
        let text = FolderName::decode_text(&written);
        Ok(text.and_then(|text| {
            text.strip_suffix(FolderName::SEPARATOR)
                .unwrap_or(&text)
                .parse()
        }))
    }

    /// RFC 2971 3.1. What the client says about itself changes nothing.
    fn id(&mut self) -> Parsed<AnyCommand> {
        if !self.space()?.skip_word("NIL") {
            self.list(|parser| parser.astring().map(drop))?;
        }
        Ok(AnyCommand::Id)
    }

    /// RFC 3501 6.2.2, with the initial response of RFC 4959 3.
    fn authenticate(&mut self) -> Parsed<LoginCommand> {
        let mechanism = self.space()?.word("a mechanism")?;
        let initial = self.skip(b' ').then(|| self.atom("a response"));
        let initial = initial
            .transpose()?
            .map(|text| Secret::new(text.to_owned()));
        Ok(LoginCommand::Authenticate(mechanism, initial))
    }

    fn login(&mut self) -> Parsed<LoginCommand> {
        let user = sasl::text(&self.space()?.astring()?);
        let password = sasl::text(&self.space()?.astring()?);
        Ok(LoginCommand::Login(LoginAttempt::of_password(
            user, password,
        )))
    }

    fn status(&mut self) -> Parsed<AccountCommand> {
        Ok(AccountCommand::Status(self.folder()?, self.status_items()?))
    }

    /// A space, and at least one item in parentheses.
    fn status_items(&mut self) -> Parsed<Vec<StatusItem>> {
        const ITEM: &str = "an item of STATUS";
        let mut items = Vec::new();
        self.space()?.list(|parser| {
            let name = parser.word(ITEM)?;
            let item = StatusItem::ALL.into_iter().find(|item| item.name() == name);
            let item = item.ok_or(CommandError::Expected(ITEM))?;
            if !items.contains(&item) {
                items.push(item);
            }
            Ok(())
        })?;
        if items.is_empty() {
            return Err(CommandError::Expected(ITEM));
        }
        Ok(items)
    }

    fn append(&mut self) -> Parsed<AccountCommand> {
        let folder = self.folder()?;
        self.space()?;

        let mut attributes = Attributes::of_new_mail();
        if self.peek() == Some(b'(') {
            attributes.flags = flags_of(self.list(Self::flag)?)?;
            self.space()?;
        }
        if self.peek() == Some(b'"') {
            attributes.date = Some(self.date_time()?);
            self.space()?;
        }

        let size = self.literal_size()?;
        Ok(AccountCommand::Append(folder, Upload { size, attributes }))
    }

    /// RFC 2087 4.1. The limits are not kept, since no client may set them.
    fn set_quota(&mut self) -> Parsed<AccountCommand> {
        self.space()?.astring()?;
        self.space()?
            .list(|parser| parser.atom("a limit").map(drop))?;
        Ok(AccountCommand::SetQuota)
    }

    fn flag_change(&mut self) -> Parsed<(FlagChange, Echo)> {
        const ITEM: &str = "FLAGS, +FLAGS or -FLAGS";
        let item = self.word(ITEM)?;
        let (item, echo) = match item.strip_suffix(".SILENT") {
            Some(item) => (item, Echo::Silent),
            None => (item.as_str(), Echo::Flags),
        };
        let change = match item {
            "FLAGS" => FlagChange::Replace,
            "+FLAGS" => FlagChange::Add,
            "-FLAGS" => FlagChange::Remove,
            _ => return Err(CommandError::Expected(ITEM)),
        };

        let names = match self.space()?.peek() {
            Some(b'(') => self.list(Self::flag)?,
            _ => self.separated(Self::flag)?,
        };
        Ok((change(flags_of(names)?), echo))
    }
}

/// `\Recent` cannot be set. It is left out, since clients that copy mail from another server send
/// it, and some lose the message if APPEND fails.
fn flags_of(mut names: Vec<&str>) -> Parsed<Flags> {
    names.retain(|name| !name.eq_ignore_ascii_case("\\Recent"));
    Ok(Flags::from_names(names)?)
}
