//! Checks a message that was held, and writes it with its results and marks.

use cassmail_directory::{Destinations, Receiver, is_role};
use cassmail_headers::{Field, HeaderEditor, SPAM_FLAG};
use cassmail_mail::{AccountId, Address, Domain};
use cassmail_smtp::server::{AuthorRefusal, CommitRefusal, Hop, RecipientRefusal};
use cassmail_store::sets::MarkStyle;
use cassmail_store::{ErrorKind, Reason, StoreError, StoreResult};
use cassmail_wire::{BufferError, BufferedText, Peer};

use super::SmtpService;
use super::connection::SmtpHandler;
use super::copies::MAX_COPIES_PER_MAILBOX;
use super::message::IncomingMessage;
use super::transaction::{Mark, Transaction, smtp_details};
use super::without_login::WithoutLogin;
use crate::inbound::{
    Arrival, ArrivalRecipient, CompleteMessage, HeldMessage, Inbound, Scope, Verdict,
};

impl SmtpHandler {
    /// Checks the senders who are no users. Only for listeners that other servers connect to.
    #[must_use]
    pub fn with_sender_checks(mut self) -> Self {
        self.checks_senders = true;
        self
    }

    /// What is checked of the open transaction; none if its message streams to the store.
    pub(super) fn scope(&self) -> Option<Scope> {
        let inbound = self.service.inbound.as_ref()?;
        let open = self.transaction.as_ref()?;
        match (open.user(), &self.without_login) {
            (None, _) => Inbound::scope_of(&self.peer).filter(|_| self.checks_senders),
            (Some(_), WithoutLogin::LocalUser(_)) => None,
            (Some(_), _) => (inbound.has_filter() || open.may_be_blocked).then_some(Scope::Content),
        }
    }

    /// Refuses a recipient who has blocked the client or the sender.
    pub(super) async fn check_entries(
        &mut self,
        named: Option<&Address>,
        to: &Destinations,
    ) -> Result<(), RecipientRefusal> {
        let is_stranger = self.scope().is_some_and(|scope| scope != Scope::Content);
        let is_checked = is_stranger || (!to.rule_owners.is_empty() && self.sends_as_account());
        let Some(inbound) = self.service.inbound.as_ref().filter(|_| is_checked) else {
            return Ok(());
        };
        let Some(open) = &mut self.transaction else {
            return Ok(());
        };

        let sender = (self.peer.address.ip(), &open.sender.reverse_path);
        let is_blocked = Box::pin(inbound.is_blocked(sender, open.user(), to)).await;
        match is_blocked {
            Ok(true) if !named.is_none_or(is_role) => {
                open.refused_to = Some(Box::new(to.clone()));
                Err(RecipientRefusal::Blocked)
            }
            Ok(_) => {
                open.may_be_blocked |= !to.rule_owners.is_empty();
                Ok(())
            }
            Err(error) => {
                self.store_failed(&error);
                Err(RecipientRefusal::Fault)
            }
        }
    }

    /// Checks a message that was held. If it is accepted, it is written, and can be committed.
    pub(super) async fn release(
        &mut self,
        transaction: &mut Transaction,
        message: HeldMessage,
        hop: &Hop,
    ) -> Result<IncomingMessage, CommitRefusal> {
        match self.try_release(transaction, message, hop).await {
            Ok(released) => released,
            Err(error) if error.kind() == ErrorKind::Unavailable(Reason::Full) => {
                Err(CommitRefusal::Full)
            }
            Err(error) => {
                self.store_failed(&error);
                Err(CommitRefusal::Fault)
            }
        }
    }

    /// The outer error is a failure of the store or the buffer; the inner error is a refusal.
    async fn try_release(
        &mut self,
        transaction: &mut Transaction,
        message: HeldMessage,
        hop: &Hop,
    ) -> StoreResult<Result<IncomingMessage, CommitRefusal>> {
        let service = &*self.service;
        let Some(inbound) = &service.inbound else {
            return Ok(Err(CommitRefusal::Fault));
        };
        let size = message.size;
        let mut message = message.finish(inbound).await.map_err(not_buffered)?;
        let context = CheckContext {
            service,
            inbound,
            peer: &self.peer,
            hop,
        };

        let (verdict, refusal) = context.judge(transaction, &mut message).await?;
        if let Some(refusal) = refusal {
            inbound.counts.checked(&verdict, self.peer.address.ip());
            transaction.verdict = Some(verdict);
            return Ok(Err(refusal));
        }

        if !verdict.marked.is_empty() {
            service.mark(transaction, &verdict, size).await?;
        }

        let copies = context
            .write(transaction, &verdict, &message.text, size)
            .await?;
        transaction.verdict = Some(verdict);
        Ok(copies.ok_or(CommitRefusal::Fault))
    }

    /// Counts a message that was stored, and remembers to whom a user has written.
    pub(super) async fn note_stored(&mut self, transaction: &Transaction) {
        let Some(inbound) = &self.service.inbound else {
            return;
        };

        let client = self.peer.address.ip();
        match &transaction.verdict {
            Some(verdict) => inbound.counts.checked(verdict, client),
            None if self.checks_senders && transaction.user().is_none() => {
                inbound.counts.unchecked(client);
            }
            None => {}
        }

        if let Some(account) = self.account.filter(|_| inbound.needs_correspondents()) {
            let is_named = |to: &&Address| {
                transaction
                    .recipients
                    .iter()
                    .any(|recipient| recipient.named.as_ref() == Some(to))
            };
            let recipients = transaction.remote_recipients().filter(is_named).collect();
            Box::pin(inbound.remember_correspondents(account, recipients)).await;
        }
    }
}

/// The services and the connection with which a held message is judged and written.
struct CheckContext<'a> {
    service: &'a SmtpService,
    inbound: &'a Inbound,
    peer: &'a Peer,
    hop: &'a Hop,
}

impl CheckContext<'_> {
    /// Runs the checks, and withholds the forwards that may not leave. Returns the verdict, with
    /// the refusal if the message is refused.
    async fn judge(
        &self,
        transaction: &mut Transaction,
        message: &mut CompleteMessage,
    ) -> StoreResult<(Box<Verdict>, Option<CommitRefusal>)> {
        let arrival = Arrival {
            id: transaction.id,
            client: self.peer.address.ip(),
            helo: &smtp_details(self.hop).helo,
            user: transaction.user(),
            reverse_path: &transaction.sender.reverse_path,
            recipients: transaction
                .recipients
                .iter()
                .map(|recipient| ArrivalRecipient {
                    named: recipient.named.as_ref(),
                    to: &recipient.to,
                })
                .collect(),
        };

        let mut verdict = Box::new(self.inbound.judge(&arrival, message).await?);
        if let Some(reason) = verdict.refusal.clone() {
            let first_recipient = arrival.recipients.first().and_then(|first| first.named);
            let domain = arrival.user.or(first_recipient).map(Address::domain);
            let refusal = CommitRefusal::Inbound(Box::new((reason, domain.cloned())));
            return Ok((verdict, Some(refusal)));
        }

        let is_deliverable = self
            .service
            .withhold_forwards(transaction, Some(&mut verdict), &message.text.start)
            .await?;
        if !is_deliverable {
            verdict.refuse_forward();
            let refusal = CommitRefusal::Author(AuthorRefusal::NotYours("From"));
            return Ok((verdict, Some(refusal)));
        }

        Ok((verdict, None))
    }

    /// Writes the text for each group of copies with the same mark, and joins the groups for one
    /// commit. `size` is the number of bytes received. Returns `None` if there is no group.
    async fn write(
        &self,
        transaction: &mut Transaction,
        verdict: &Verdict,
        text: &BufferedText,
        size: u64,
    ) -> StoreResult<Option<IncomingMessage>> {
        let results = verdict.results_field(&self.service.options.hostname);
        let is_forged = self.inbound.forged_fields().await?;
        let is_stranger = transaction.user().is_none();
        let removes = |field: Field<'_>| is_stranger && is_forged(field);

        let mut copies: Option<IncomingMessage> = None;
        for (mark, ids) in transaction.assign_ids(self.service) {
            let flag = if mark.is_some() { SPAM_FLAG } else { "" };
            let fields = [results.as_str(), flag, &verdict.filter_fields].concat();
            let mut group = transaction
                .begin_text(self.service, self.peer, self.hop, &ids, &fields)
                .await?;

            let editor = HeaderEditor::new(mark.and_then(Mark::tag));
            replay(text, editor, &removes, &mut group).await?;
            group.size = size;

            match &mut copies {
                Some(copies) => copies.add_rounds(group),
                None => copies = Some(group),
            }
        }
        Ok(copies)
    }
}

/// A marked copy that goes to a spam account instead of its mailbox.
struct SpamMove {
    /// The spam account, and the domain whose rules name it.
    spam_account: (AccountId, Domain),
    /// The place of the recipient in the transaction.
    recipient: usize,
    mailbox: AccountId,
    mark: Mark,
}

impl SmtpService {
    /// Gives each mailbox its mark, in its style. Copies for a spam account are moved there.
    async fn mark(
        &self,
        transaction: &mut Transaction,
        verdict: &Verdict,
        size: u64,
    ) -> StoreResult<()> {
        let mut moves = Vec::new();
        for target in &verdict.marked {
            let recipient = transaction.recipients.get(target.recipient);
            let Some((mailbox, recipient)) = target.mailbox.zip(recipient) else {
                transaction.marks.insert(None, Mark::Flag);
                continue;
            };
            let style = self.directory.mark_style(&recipient.to, mailbox).await?;
            let mark = match style {
                MarkStyle::Header => Mark::Flag,
                MarkStyle::Junk if self.prepare_junk(mailbox).await => Mark::Junk,
                MarkStyle::Junk | MarkStyle::Subject | MarkStyle::Account(_) => {
                    Mark::Tag(target.tag())
                }
            };
            transaction.marks.insert(Some(mailbox), mark);

            if let MarkStyle::Account(spam) = style
                && let Some(domain) = recipient.to.domain_with_rules(mailbox)
            {
                moves.push(SpamMove {
                    spam_account: (spam, domain.clone()),
                    recipient: target.recipient,
                    mailbox,
                    mark,
                });
            }
        }

        moves.sort_by(|left, right| {
            (&left.spam_account, left.recipient).cmp(&(&right.spam_account, right.recipient))
        });
        for moves in moves.chunk_by(|left, right| left.spam_account == right.spam_account) {
            let Some(spam) = self.spam_mailbox(&moves[0].spam_account, size).await? else {
                continue;
            };
            // Further recipients keep their copies.
            let by_recipient = moves.chunk_by(|left, right| left.recipient == right.recipient);
            for moved in by_recipient.take(MAX_COPIES_PER_MAILBOX).flatten() {
                let accounts = &mut transaction.recipients[moved.recipient].to.accounts;
                accounts.retain(|to| to.account != moved.mailbox && to.account != spam.account);
                accounts.push(spam);
                transaction.marks.insert(Some(spam.account), moved.mark);
            }
        }
        Ok(())
    }

    /// None if the account is removed, disabled or full: that must not stop the mail of others.
    async fn spam_mailbox(
        &self,
        (account, domain): &(AccountId, Domain),
        size: u64,
    ) -> StoreResult<Option<Receiver>> {
        /// More than the fields that are put in front of a message.
        const FIELDS_SIZE: u64 = 32 * 1024;
        let Some(mailbox) = self.directory.spam_mailbox(*account, domain).await? else {
            return Ok(None);
        };
        let room = self.quotas.room(&[mailbox], size + FIELDS_SIZE).await;
        Ok(room.ok().map(|()| mailbox))
    }
}

/// Writes a whole text through an editor.
async fn replay(
    text: &BufferedText,
    mut editor: HeaderEditor,
    removes: &(impl Fn(Field<'_>) -> bool + Sync),
    message: &mut IncomingMessage,
) -> StoreResult<()> {
    let mut offset = 0;
    while let Some(piece) = text.piece_at(offset).await.map_err(not_buffered)? {
        offset += piece.len() as u64;
        message.feed(editor.edit(Some(piece), removes)).await;
    }
    message.feed(editor.edit(None, removes)).await;
    message.complete().await;
    Ok(())
}

fn not_buffered(error: BufferError) -> StoreError {
    let reason = if error == BufferError::Full {
        Reason::Full
    } else {
        Reason::Engine
    };
    StoreError::caused(ErrorKind::Unavailable(reason), "buffer a message", error)
}
