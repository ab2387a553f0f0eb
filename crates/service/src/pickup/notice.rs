//! Tells the account of a local user, or else the postmaster, that a message was rejected.
//!
//! The notice is submitted like the message. So quotas and rate limits hold for it, and a script in
//! a loop cannot fill a mailbox with notices. While it is refused, the message stays.

use std::io::Read as _;

use cassmail_mail::ReversePath;
use cassmail_sendmail::WaitingMessage;
use cassmail_smtp::server::Recipient;

use super::Deferral;
use super::session::{LocalSession, Mail, Reply};
use super::submission::Submission;

/// Maximum number of bytes of the message in a notice.
const MAX_RETURNED_BYTES: u64 = 1 << 20;

/// Maximum number of recipients that a notice names.
const MAX_NAMED_RECIPIENTS: usize = 20;

impl Submission<'_> {
    /// Stores a notice about the recipients with these indexes and replies.
    pub(super) async fn notify(
        &self,
        message: &WaitingMessage,
        rejected: &[(usize, Reply)],
    ) -> Result<(), Deferral> {
        let returned = MAX_RETURNED_BYTES.min(self.options.limits.message_octets / 2);
        let mut text = self.explanation(message, rejected, returned).into_bytes();
        message.text().take(returned).read_to_end(&mut text)?;
        // They may be the reason of the rejection.
        for nul in text.iter_mut().filter(|byte| **byte == 0) {
            *nul = b'?';
        }
        if let Some(account) = self.relay.as_ref().filter(|account| account.may_send) {
            let to = Recipient::Mailbox(account.address.clone());
            if self.send_notice(to, &text).await.is_ok() {
                return Ok(());
            }
        }
        self.send_notice(Recipient::Postmaster, &text).await
    }

    async fn send_notice(&self, to: Recipient, text: &[u8]) -> Result<(), Deferral> {
        let mail = Mail {
            sender: ReversePath::Null,
            recipients: &[to],
            size: text.len() as u64,
        };
        let session = LocalSession::new(self.service, self.options, self.owner.clone());
        let mut replies = session.send(mail, text).await?.into_iter();
        let refusal = replies.find(|reply| !reply.is_positive());
        refusal.map_or(Ok(()), |reply| Err(Deferral::Notice(reply)))
    }

    /// The notice up to the message, of which it has at most `returned` bytes.
    fn explanation(
        &self,
        message: &WaitingMessage,
        rejected: &[(usize, Reply)],
        returned: u64,
    ) -> String {
        let (owner, user) = (&self.owner.address, self.owner.address.local());
        let named = rejected
            .iter()
            .take(MAX_NAMED_RECIPIENTS)
            .map(|(index, reply)| {
                format!(
                    "  {}\n    {reply}\n",
                    message.envelope.recipients[*index].address
                )
            });
        let total = (rejected.len() > MAX_NAMED_RECIPIENTS)
            .then(|| format!("  ({} in all)\n", rejected.len()));
        let recipients: String = named.chain(total).collect();
        let sends_as = self
            .relay
            .as_ref()
            .map_or(owner, |account| &account.address);
        let part = if message.size() > returned {
            format!("The first {returned} bytes of the message follow.")
        } else {
            "The message follows.".to_owned()
        };
        format!(
            "From: Mail Delivery System <{owner}>\n\
             Subject: Undelivered mail from sendmail\n\
             Auto-Submitted: auto-replied\n\
             MIME-Version: 1.0\n\
             Content-Type: text/plain; charset=utf-8\n\
             Content-Transfer-Encoding: 8bit\n\
             \n\
             A message that the user {user} has passed to sendmail was not delivered to:\n\
             \n\
             {recipients}\n\
             This user sends as {sends_as}. An administrator can change that:\n\
             \n    cassmail relay set --user {user} ACCOUNT\n\
             \n\
             {part}\n\n"
        )
    }
}
