//! "Send a first message", on the overview of development mode.

use maud::{Markup, html};

use crate::api::mailboxes;
use crate::pages::frame::{PageUser, path};
use crate::pages::parts::{button_link, section};

/// How a newcomer tries this server.
#[derive(Debug, Clone)]
pub struct FirstSteps {
    /// A shell command that sends a message.
    pub send_command: String,
    /// The account that receives the message.
    pub recipient: String,
    /// The URL of the users' page.
    pub user_page: String,
}

impl FirstSteps {
    pub(super) fn show(&self, user: &PageUser) -> Markup {
        let mailbox = user.offer(&mailboxes::LIST, path(&["mailboxes", &self.recipient]));
        let steps = html! {
            p { "Paste this into a terminal. It sends a message to " (self.recipient) "." }
            pre.text { (self.send_command) }
            p {
                (button_link(mailbox, "Open the mailbox")) " "
                (button_link(Some(self.user_page.clone()), "Open the users' page"))
            }
        };
        section("Send a first message", Ok(steps))
    }
}
