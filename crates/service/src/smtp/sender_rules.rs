//! The rule for the senders and authors of mail to other servers. They trust that a server lets
//! its users write only in their own names.

use std::sync::Arc;

use bytes::Bytes;
use cassmail_directory::{Directory, Resolution, is_local_user};
use cassmail_headers::{AGENT_FIELDS, Field, HeaderEditor, addresses};
use cassmail_mail::{AccountId, Address, Domain};
use cassmail_smtp::server::{AuthorRefusal, ForeignAuthor};
use cassmail_store::sets::further_senders;
use cassmail_store::{RecordRows, Store, StoreResult};

use crate::submission::header_in;

/// At most this many addresses in `From`: each is looked up.
const MAX_AUTHORS: usize = 20;

/// Whether a message of this account may have these authors. Each must deliver to the account (RFC
/// 6409 6.1). Addresses in domains that are not served here may be listed as its further senders
/// instead.
///
/// Returns the domain that signs the message: the first one that is served here, or else that of
/// the account.
///
/// A local user without an account has only USER@hostname, and perhaps no domain that signs.
pub(crate) async fn check_authors(
    authors: &[(&'static str, Address)],
    (id, account): (AccountId, &Address),
    directory: &Directory,
    store: &(impl RecordRows + ?Sized),
) -> StoreResult<Result<Option<Domain>, AuthorRefusal>> {
    if authors.is_empty() || authors.len() > MAX_AUTHORS {
        return Ok(Err(AuthorRefusal::Malformed));
    }

    if is_local_user(id, account) {
        let is_own = |author: &Address| directory.canonical(author) == directory.canonical(account);
        if let Some((field, _)) = authors.iter().find(|(_, author)| !is_own(author)) {
            return Ok(Err(AuthorRefusal::NotYours(field)));
        }
        return Ok(Ok(served_parent(account.domain(), directory).await?));
    }

    let mut here = None;
    let mut elsewhere = Vec::new();
    let mut is_agent = false;
    for (field, author) in authors {
        match directory.resolve(author).await? {
            Resolution::Found(to) if to.include(id) => {
                here.get_or_insert_with(|| author.domain().clone());
                is_agent |= AGENT_FIELDS.contains(field);
            }
            Resolution::NotLocal => elsewhere.push(author),
            Resolution::Found(_) | Resolution::Unknown | Resolution::Disabled => {
                return Ok(Err(AuthorRefusal::NotYours(field)));
            }
        }
    }
    let here = here.or_else(|| Some(account.domain().clone()));
    if elsewhere.is_empty() {
        return Ok(Ok(here));
    }

    let listed = further_senders(store, id).await?;
    let listed: Vec<Address> = listed
        .iter()
        .map(|address| directory.canonical(address))
        .collect();
    let is_foreign = |author: &&Address| !listed.contains(&directory.canonical(author));
    Ok(match elsewhere.into_iter().find(is_foreign) {
        None => Ok(here),
        Some(_) if is_agent => Err(AuthorRefusal::Redirected),
        Some(author) => Err(AuthorRefusal::NotAllowed(Box::new(ForeignAuthor {
            account: account.clone(),
            author: author.clone(),
        }))),
    })
}

/// The nearest domain that is served here and contains a host. DMARC accepts its signature for
/// authors at the host.
async fn served_parent(host: &Domain, directory: &Directory) -> StoreResult<Option<Domain>> {
    let mut candidate = Some(host.clone());
    while let Some(name) = candidate {
        if directory.domain(&name).await?.is_some() {
            return Ok(Some(name));
        }
        candidate = name
            .as_str()
            .split_once('.')
            .and_then(|(_, parent)| parent.parse().ok());
    }
    Ok(None)
}

/// Whether an account may name this address in MAIL (RFC 6409 6.1). Mail programs use the address
/// of `From` there, so the same addresses are allowed.
pub(crate) async fn is_own_sender(
    sender: &Address,
    account: AccountId,
    directory: &Directory,
    store: &(impl RecordRows + ?Sized),
) -> StoreResult<bool> {
    if is_local_user(account, sender) {
        return Ok(true);
    }
    Ok(match directory.resolve(sender).await? {
        Resolution::Found(to) => to.include(account),
        Resolution::NotLocal => {
            let listed = further_senders(store, account).await?;
            let sender = directory.canonical(sender);
            listed
                .iter()
                .any(|address| directory.canonical(address) == sender)
        }
        Resolution::Unknown | Resolution::Disabled => false,
    })
}

/// Removes `Sender` and its like from a user's mail for other servers, if they name a foreign
/// address, such as that of a machine's user. This server must not sign that (RFC 6409 8.1).
pub(crate) struct AgentFilter {
    pub(super) account: AccountId,
    pub(super) directory: Directory,
    pub(super) store: Arc<dyn Store>,
}

impl AgentFilter {
    /// Filters the beginning of a message, which has its whole header.
    pub(super) async fn apply(&self, start: Bytes) -> StoreResult<[Bytes; 2]> {
        let header = header_in(&start);
        let agents = header
            .all()
            .filter(|field| AGENT_FIELDS.iter().any(|name| field.is(name)));
        let parts = agents.flat_map(|field| {
            addresses(field.value)
                .into_iter()
                .zip(std::iter::repeat(field))
        });
        let parts: Vec<_> = parts.take(MAX_AUTHORS).collect();

        let mut foreign = Vec::new();
        for (part, field) in parts {
            if self.is_foreign(&part).await? {
                foreign.push(field);
            }
        }

        let removes = |field: Field<'_>| foreign.contains(&field);
        let mut editor = HeaderEditor::new(None);
        Ok([Some(start.clone()), None].map(|piece| editor.edit(piece, &removes)))
    }

    /// False for the addresses of this server, which [`check_authors`] judges.
    async fn is_foreign(&self, part: &[u8]) -> StoreResult<bool> {
        let Ok(address) = String::from_utf8_lossy(part).parse::<Address>() else {
            return Ok(part.contains(&b'@'));
        };
        Ok(self
            .directory
            .cached_domain(address.domain())
            .await?
            .is_none()
            && !is_own_sender(&address, self.account, &self.directory, &*self.store).await?)
    }
}
