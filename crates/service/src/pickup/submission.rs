//! Submits a waiting message as the user who owns its file, with a sender and a `From` of theirs.

use std::io::{self, Read as _};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cassmail_directory::Resolution;
use cassmail_headers::date;
use cassmail_mail::{Address, LocalPart, ReversePath};
use cassmail_sendmail::{
    Entry, Envelope, GivenAddress, GivenSender, Header, InputEnd, Lines, WaitingMessage, user_name,
};
use cassmail_smtp::server::Recipient;
use cassmail_store::StoreResult;
use cassmail_telemetry::event;

use super::session::{LocalSession, Mail, Reply};
use super::{Deferral, PickupOptions};
use crate::relays::RelayAccount;
use crate::smtp::SmtpService;
use crate::smtp::sender_rules::is_own_sender;

/// The reply for a local name that no one has.
const UNKNOWN_NAME: &str = "550 5.1.1 Recipient address rejected: User unknown";

/// The submission of one file.
pub(super) struct Submission<'a> {
    pub(super) service: &'a Arc<SmtpService>,
    pub(super) options: &'a PickupOptions,
    pub(super) entry: &'a Entry,
    /// The owner of the file, as USER@hostname.
    pub(super) owner: RelayAccount,
    /// The account of the owner's relay, if they have one.
    pub(super) relay: Option<RelayAccount>,
}

impl<'a> Submission<'a> {
    pub(super) async fn new(
        service: &'a Arc<SmtpService>,
        options: &'a PickupOptions,
        entry: &'a Entry,
    ) -> Result<Self, Deferral> {
        let name = LocalPart::from_name(&user_name(entry.user)).map_err(io::Error::other)?;
        Ok(Self {
            service,
            options,
            entry,
            relay: service.relays.of_user(&name).await?,
            owner: RelayAccount::local_user(Address::new(name, options.hostname.clone())),
        })
    }

    fn user(&self) -> &RelayAccount {
        self.relay.as_ref().unwrap_or(&self.owner)
    }

    /// Submits the message for the recipients that wait; returns the index and the reply of each.
    pub(super) async fn send(
        &self,
        message: &WaitingMessage,
    ) -> Result<Vec<(usize, Reply)>, Deferral> {
        let (mut indexes, mut recipients, mut replies) = (Vec::new(), Vec::new(), Vec::new());
        let all = message.envelope.recipients.iter().enumerate();
        for (index, to) in all.filter(|(_, to)| !to.is_done) {
            match self.options.recipient(self.service, &to.address).await? {
                Some(recipient) => {
                    indexes.push(index);
                    recipients.push(recipient);
                }
                None => replies.push((index, Reply(UNKNOWN_NAME.to_owned()))),
            }
        }
        if !recipients.is_empty() {
            let of_session = self.send_to(message, &recipients).await?;
            replies.extend(indexes.into_iter().zip(of_session));
        }
        Ok(replies)
    }

    /// Submits the message; returns the reply for each recipient.
    async fn send_to(
        &self,
        message: &WaitingMessage,
        recipients: &[Recipient],
    ) -> Result<Vec<Reply>, Deferral> {
        let user = self.user();
        // Without a relay, USER@hostname may be in a domain that is served here.
        let directory = &self.service.directory;
        if !user.may_send
            || (self.relay.is_none()
                && directory.resolve(&user.address).await? == Resolution::Disabled)
        {
            let reply = format!("550 5.7.1 Sender rejected: {} is disabled", user.address);
            return Ok(vec![Reply(reply); recipients.len()]);
        }
        let sender = self.sender(&message.envelope).await?;
        let mut text = message.text();
        let (mut header, body) = Header::read(&mut Lines::new(&mut text, InputEnd::EndOfFile))?;
        self.complete(&mut header, &message.envelope, &sender)
            .await?;
        let start = [self.received().into_bytes(), header.encode(), body].concat();
        let mail = Mail {
            sender,
            recipients,
            size: message.size(),
        };
        let session = LocalSession::new(self.service, self.options, user.clone());
        Ok(session.send(mail, start.as_slice().chain(text)).await?)
    }

    /// The sender that the user asks for if it is one of their account, else their own address.
    async fn sender(&self, envelope: &Envelope) -> StoreResult<ReversePath> {
        let own = &self.user().address;
        let Some(asked) = &envelope.sender else {
            return Ok(ReversePath::Mailbox(own.clone()));
        };
        match asked {
            // Without an account, only the sender tells whose mail it is.
            GivenSender::Null if self.relay.is_some() => return Ok(ReversePath::Null),
            GivenSender::Address(GivenAddress::Full(address)) if self.is_own(address).await? => {
                return Ok(ReversePath::Mailbox(address.clone()));
            }
            GivenSender::Address(address) if self.options.is_local_name(address) => {}
            _ => tracing::info!(
                event = event::PICKUP_IGNORED, file = %self.entry.name, user.id = self.entry.user,
                %asked, mail.from = %own, "sender of sendmail -f replaced: it is not the user's"
            ),
        }
        Ok(ReversePath::Mailbox(own.clone()))
    }

    async fn is_own(&self, address: &Address) -> StoreResult<bool> {
        let service = self.service;
        is_own_sender(address, self.user().id, &service.directory, &*service.store).await
    }

    /// Gives the header a `From` of the user if it has none or a local name, and gives the
    /// recipients a domain. Any other `From` is judged by the session.
    async fn complete(
        &self,
        header: &mut Header,
        envelope: &Envelope,
        sender: &ReversePath,
    ) -> StoreResult<()> {
        let author = match sender {
            ReversePath::Mailbox(address) => address,
            ReversePath::Null => &self.user().address,
        };
        let from = header.values("From");
        if from.is_empty() {
            header.add("From", &mailbox(envelope.full_name.as_deref(), author));
        } else if let [value] = from[..]
            && let Ok([given]) = GivenAddress::parse_list(value).as_deref()
            && self.options.is_local_name(given)
            && !matches!(given, GivenAddress::Full(address) if self.is_own(address).await?)
        {
            header.change("From", |value| Some(with_address(value, author)));
        }
        for name in ["To", "Cc"] {
            header.change(name, |value| self.qualified(value));
        }
        Ok(())
    }

    /// A list of names without a domain, with the hostname; none for any other list.
    fn qualified(&self, list: &[u8]) -> Option<Vec<u8>> {
        let qualify = |name: &str| {
            let name: LocalPart = name.trim().parse().ok()?;
            Some(Address::new(name, self.options.hostname.clone()).to_string())
        };
        let names = std::str::from_utf8(list).ok()?.split(',');
        let addresses: Vec<String> = names.map(qualify).collect::<Option<_>>()?;
        Some(addresses.join(",\r\n\t").into_bytes())
    }

    /// The trace field that names the owner of the file.
    fn received(&self) -> String {
        let (hostname, user) = (&self.options.hostname, self.entry.user);
        let date = date(self.entry.dropped_at);
        format!("Received: by {hostname} (sendmail, from userid {user});\r\n\t{date}\r\n")
    }
}

/// An address with a display name (RFC 5322 3.4, RFC 2047 5).
fn mailbox(name: Option<&str>, address: &Address) -> String {
    /// Characters in an encoded word, which may have 75 bytes.
    const WORD_LENGTH: usize = 11;
    let phrase = match name {
        None => return format!("<{address}>"),
        Some(name) if name.is_ascii() => {
            format!("\"{}\"", name.replace('\\', r"\\").replace('"', "\\\""))
        }
        Some(name) => {
            let encode =
                |part: &[char]| format!("=?UTF-8?B?{}?=", STANDARD.encode(String::from_iter(part)));
            let characters: Vec<char> = name.chars().collect();
            let words: Vec<_> = characters.chunks(WORD_LENGTH).map(encode).collect();
            words.join("\r\n ")
        }
    };
    format!("{phrase} <{address}>")
}

/// `Name <old>` or `old (Name)` with another address.
fn with_address(mailbox: &[u8], address: &Address) -> Vec<u8> {
    let address = format!("<{address}>").into_bytes();
    match (
        memchr::memrchr(b'<', mailbox),
        memchr::memchr(b'(', mailbox),
    ) {
        (Some(angle), _) if mailbox.ends_with(b">") => [&mailbox[..angle], &address].concat(),
        (None, Some(comment)) if mailbox.ends_with(b")") => {
            [&address[..], b" ", &mailbox[comment..]].concat()
        }
        _ => address,
    }
}
