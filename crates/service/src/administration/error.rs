//! The reasons for which a change is refused, with the texts that administrators see.

use cassmail_dns::{DnsFailure, LookupError};
use cassmail_mail::{Address, Domain, EntryId, FolderName, MessageId, Uidl};
use cassmail_store::{ErrorKind, Reason, StoreError};

use super::accounts::MAX_APP_PASSWORDS;
use crate::login::password::{HashError, PasswordError};
use crate::readable_size::readable_size;

/// Why a change was refused. Each text says what was expected and how to fix it.
#[derive(Debug, thiserror::Error)]
pub enum AdministrationError {
    /// The domain is not served here.
    #[error("domain {0} does not exist; add it with: cassmail domain add {0}")]
    NoSuchDomain(Domain),
    /// An address literal cannot be a domain of mailboxes.
    #[error("expected a domain name, got the address literal {0}")]
    LiteralDomain(Domain),
    /// The domain is served already.
    #[error("domain {0} exists already; nothing was changed")]
    DomainExists(Domain),
    /// The domain is an alias of another one, which has its accounts.
    #[error("domain {0} is an alias of {1}; use {1} instead")]
    DomainIsAlias(Domain, Domain),
    /// Another domain is an alias of this one.
    #[error("domain {1} is an alias of {0}; remove {1} first")]
    DomainHasAlias(Domain, Domain),
    /// A new domain that a data center may not know yet.
    #[error("no address was renamed, since a data center may lag behind ({0}); try again later")]
    NotEverywhere(String),
    /// Accounts cannot be removed during a cut; the text is the command that locks them.
    #[error("{0}; to lock it now: cassmail {1}")]
    RemovalInCut(StoreError, String),
    /// A setting that a node of an older version would misread, and why one has to be expected.
    #[error("nothing was changed, since an older version of cassmail would misread {0}: {1}")]
    OlderNodes(&'static str, String),
    /// The domain still has addresses.
    #[error("domain {0} still has accounts or aliases, such as {1}; remove them first")]
    DomainInUse(Domain, Address),
    /// The MX records that an MTA-STS policy has to list are not in the DNS, and why.
    #[error(
        "nothing was changed, since the policy needs the MX records of {0}: {1}; check them with: \
         cassmail domain records {0}"
    )]
    NoMxRecords(Domain, LookupError),
    /// The DNS does not answer for the MX records that an MTA-STS policy has to list.
    #[error(
        "nothing was changed, since the policy needs the MX records of {0}: {1}; try again later"
    )]
    MxLookupFailed(Domain, DnsFailure),
    /// An enforced MTA-STS policy would stop the mail for this name of the server.
    #[error(
        "nothing was changed, since this server is not running with a valid certificate for {0} \
         from an authority that it trusts, and other servers would keep their mail back; get one \
         first, or use the mode testing"
    )]
    NoValidCertificate(Domain),
    /// No such account.
    #[error("account {0} does not exist; list all with: cassmail account list")]
    NoSuchAccount(Address),
    /// No such message.
    #[error(
        "message {1} does not exist in the mailbox of {0}; list all with: cassmail mailbox list {0}"
    )]
    NoSuchMessage(Address, MessageId),
    /// The account has no folder with this name.
    #[error(
        "folder {name:?} does not exist in the mailbox of {0}; list all with: cassmail mailbox \
         folders {0}",
        name = .1.as_str()
    )]
    NoSuchFolder(Address, FolderName),
    /// An export would lack mail that has gone to a folder which it had passed.
    #[error("mail was moved between folders during the export; run it again")]
    MovedDuringExport,
    /// The trash of this account has no such message.
    #[error("message {1} is not in the trash of {0}, or no longer")]
    NotInTrash(Address, MessageId),
    /// A message with the same unique ID and time was imported before, and has another text.
    #[error(
        "the mailbox of {0} has another message with the unique ID {1} already; nothing was changed"
    )]
    OtherMessage(Address, Uidl),
    /// A backup does not have this account or message.
    #[error("{0} is not in this backup; nothing was restored")]
    NotInBackup(String),
    /// In a backup, an address belongs to an account that has another one now.
    #[error(
        "in this backup, {0} is the account that is now {1}; nothing was restored; to restore its \
         mail, name {1}"
    )]
    RenamedSinceBackup(Address, Address),
    /// In a backup, an address belongs to an account that was removed.
    #[error(
        "in this backup, {0} is another account, which was removed; nothing was restored; if its \
         mail is for the same person, add --from-removed-account"
    )]
    RemovedSinceBackup(Address),
    /// Two imports have given the same unique IDs to different messages.
    #[error(
        "another import into the mailbox of {0} has used the same unique IDs at the same time, so \
         messages of either may be missing; repeat both, one after the other"
    )]
    ConcurrentImport(Address),
    /// Only IMAP shows folders, and this process does not serve it.
    #[error("nothing was changed, since only IMAP shows folders; set imap.enabled = true first")]
    ImapOff,
    /// An open mailbox would keep what its owner removes or moves on the old server afterwards.
    #[error(
        "the mailbox of {0} is open, so it could not follow further changes on the old server; \
         import it when that has stopped, with --final"
    )]
    EarlyImport(Address),
    /// An import would give a mailbox more folders or subscriptions than the limit.
    #[error("the mailbox of {0} would have more than {1} folders or subscriptions")]
    TooManyFolders(Address, usize),
    /// Mail is imported into a folder that no list of folders has named.
    #[error("no import into the mailbox of {0} has listed the folder {name:?}", name = .1.as_str())]
    UnlistedFolder(Address, FolderName),
    /// No such entry in the queue, or no longer.
    #[error(
        "{0} is not in the queue; to see whether it was sent: cassmail message trace {id}",
        id = .0.message
    )]
    NoSuchEntry(EntryId),
    /// The account may send.
    #[error("{0} may send; list the accounts that may not with: cassmail queue senders")]
    NoHeldSender(Address),
    /// Users can write to the address.
    #[error("{0} is not suppressed; list such addresses with: cassmail queue suppressed")]
    NotSuppressed(Address),
    /// No such alias.
    #[error("alias {0} does not exist; list all with: cassmail alias list")]
    NoSuchAlias(Address),
    /// An address to which other servers could not send mail.
    #[error(
        "{0}: before the @, expected at most 64 bytes, without dots at the ends or two dots in a \
         row"
    )]
    UnfitAddress(Address),
    /// The address is in use.
    #[error("an account or alias {0} exists already; nothing was changed")]
    AddressInUse(Address),
    /// The alias exists with other targets.
    #[error(
        "alias {0} exists already with other targets; nothing was changed; to add a target: \
         cassmail alias change {0} --add ADDRESS"
    )]
    AliasExists(Address),
    /// The alias does not have this target.
    #[error("{0} is not a target of {1}; nothing was changed")]
    NoSuchTarget(Address, Address),
    /// An alias without a target.
    #[error("an alias needs at least one target")]
    NoTarget,
    /// The address has to be one of this server.
    #[error(
        "{0} is not in a domain of this server; add an alias that forwards to it, and use that"
    )]
    ForeignTarget(Address),
    /// The target is at another server, and this one sends no mail there.
    #[error(
        "{0} is not in a domain of this server, and this server sends no mail to others \
         (outbound.mode)"
    )]
    CannotForward(Address),
    /// An alias to itself.
    #[error("{0} cannot be its own target")]
    AliasToItself(Address),
    /// An alias that every server must be able to reach.
    #[error("{0} has to accept mail from everyone (RFC 5321 4.5.1, RFC 2142); nothing was changed")]
    RestrictedRole(Address),
    /// An account that would forward to too many addresses.
    #[error("expected at most {0} targets; for more, forward to an alias")]
    TooManyTargets(usize),
    /// The account was changed after it was read, so that the change no longer fits.
    #[error("the account {0} was changed at the same time; repeat the command")]
    ConcurrentChange(Address),
    /// A password that no client could send.
    #[error(
        "expected a password of at least {length} {unit} (login.min_password_length) and at most \
         1024 bytes, without NUL, carriage return or line feed",
        length = .0,
        unit = if *.0 == 1 { "character" } else { "characters" }
    )]
    BadPassword(usize),
    /// A hash that cannot be verified here.
    #[error(transparent)]
    BadHash(#[from] HashError),
    /// A reset would take an account out of LDAP, or put it there.
    #[error(
        "nothing was changed, since the password of {0} is in LDAP, or would be; to switch: \
         cassmail account password {0} --local, or --ldap"
    )]
    OtherPasswordSource(Address),
    /// This node knows no directory for the domain.
    #[error("no [[login.ldap]] of the configuration has {0}; add it, and restart the service")]
    NoLdap(Domain),
    /// Another directory might have other people at the same addresses.
    #[error(
        "nothing was changed, since the [[login.ldap]] of {0} does not have {1}; add it there, \
         restart the service, and give the users their new addresses in LDAP"
    )]
    OtherLdap(Domain, Domain),
    /// The account could no longer log in.
    #[error("{0} was not changed: {1}")]
    NotConvertible(Address, String),
    /// No server has sent a complete list of the users.
    #[error("nothing was changed, since LDAP has not listed all users: {0}")]
    LdapFailed(String),
    /// The name of an app password is empty, too long or has control characters.
    #[error(
        "expected a name of 1 to 64 characters for the app password, without control characters"
    )]
    BadAppPasswordName,
    /// The account has an app password of that name already.
    #[error("{0} has an app password {1:?} already; nothing was changed")]
    AppPasswordExists(Address, String),
    /// The account has no app password of that name.
    #[error("{0} has no app password {1:?}; list all with: cassmail account app-password list {0}")]
    NoSuchAppPassword(Address, String),
    /// The account has the maximum number of app passwords.
    #[error("{0} has {MAX_APP_PASSWORDS} app passwords already, the maximum; remove one first")]
    TooManyAppPasswords(Address),
    /// An app password that would be valid for no service.
    #[error("expected pop3, submission, or both as services of the app password, or IMAP")]
    NoService,
    /// The account may not write the address in `From` anyway.
    #[error("{1} has no further sender {0}; list all with: cassmail account senders {1}")]
    NoSuchSender(Address, Address),
    /// An address of this server: its mail decides who may write as it.
    #[error(
        "{0} is in a domain of this server; let it deliver to {1}, too: cassmail alias add {0} {1}"
    )]
    LocalSender(Address, Address),
    /// The account has too many further senders.
    #[error("expected at most {1} further senders of {0}; remove some first")]
    TooManySenders(Address, usize),
    /// The account does not get copies.
    #[error("{0} gets no copies of mail for {1}; list all with: cassmail account copies {1}")]
    NoSuchDeputy(Address, Address),
    /// Copies for the account itself.
    #[error("{0} gets its mail anyway")]
    DeputyOfItself(Address),
    /// Copies for another server: a message that cannot be forwarded must not be refused.
    #[error(
        "{0} is not in a domain of this server; copies are only for its accounts, and an alias can \
         forward to other servers"
    )]
    ForeignDeputy(Address),
    /// Copies that would have ended already.
    #[error("expected today or a later day as the last one")]
    PastDay,
    /// A vacation whose last day is before its first one.
    #[error("expected a last day that is not before the first day")]
    EndBeforeStart,
    /// The account has too many deputies.
    #[error("expected at most {1} accounts that get copies of mail for {0}; remove some first")]
    TooManyDeputies(Address, usize),
    /// A quota that only an administrator of the whole service may set.
    #[error(
        "the quota of an account cannot exceed the quota of its domain {0}; ask an administrator \
         of the whole server to change it"
    )]
    AboveDomainQuota(Domain),
    /// More accounts than can be sorted.
    #[error("expected at most {0} accounts to sort; sort by name, or search for a part of it")]
    TooManyToSort(usize),
    /// The change would pass the cap for accounts or aliases.
    #[error(
        "the number of {2} in {0} is capped at {1}; remove some, or ask an administrator of the \
         whole server for more"
    )]
    CapReached(Domain, u64, &'static str),
    /// The change would pass the total size; the last number is what is left of it.
    #[error(
        "{left} are left of the total size of {0}, which is {total}; lower some quotas, or ask an \
         administrator of the whole server for more",
        total = readable_size(*.1),
        left = readable_size(*.2)
    )]
    TotalSizeReached(Domain, u64, u64),
    /// A quota without a size limit in a domain with a total size.
    #[error("with a total size, {0} and each of its accounts need a quota with a size limit")]
    NoSizeLimit(Domain),
    /// This network or local user has no relay.
    #[error("{0} has no relay; list all with: cassmail relay list")]
    NoSuchRelay(String),
    /// A network of proxies as a relay client.
    #[error(
        "{0} belongs to a proxy (listener.proxy_protocol_from), which never relays; name the \
         address of the device behind it"
    )]
    ProxyAsRelay(String),
    /// These senders have no entry in this scope.
    #[error("{1} has no entry for {0}; list all with: cassmail inbound list")]
    NoSuchInboundEntry(String, String),
    /// The scope has the maximum number of entries.
    #[error(
        "expected at most {0} entries for the server, a domain or an account; remove some first"
    )]
    TooManyEntries(usize),
    /// A user would change the entry of an administrator.
    #[error("an administrator has made the entry for {0}, and only they can change it")]
    EntryOfAdministrator(String),
    /// A user would allow or block a network.
    #[error("expected an address or a domain; only an administrator can name a network")]
    NetworkOfUser,
    /// A user would change which account gets marked mail.
    #[error("only an administrator decides whether marked mail goes to another account")]
    SpamAccountOfUser,
    /// A spam account for the mail of another domain.
    #[error("{0} can get the marked mail only of its own domain, or of an account in it")]
    ForeignSpamAccount(Address),
    /// The text of a vacation reply is empty, too long, or no text.
    #[error("expected a text of 1 to {0} bytes in UTF-8, without control characters")]
    BadVacationText(usize),
    /// The system gave no random number.
    #[error("failed to generate a password: {0}")]
    Randomness(#[from] getrandom::Error),
    /// The password could not be hashed.
    #[error(transparent)]
    Password(#[from] PasswordError),
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl AdministrationError {
    /// Adds advice to the error of a removal, if a data center is away. `noun` is the command's.
    pub(super) fn advising_to_disable(self, noun: &str, name: &impl std::fmt::Display) -> Self {
        match self {
            Self::Store(error) if error.kind() == ErrorKind::Unavailable(Reason::DataCenter) => {
                Self::RemovalInCut(error, format!("{noun} disable {name}"))
            }
            other => other,
        }
    }
}
