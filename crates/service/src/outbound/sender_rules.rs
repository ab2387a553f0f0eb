//! The rule for the senders and authors of mail to other servers. They trust that a server lets
//! its users write only in their own names.

use cassmail_mail::{AccountId, Address, Domain};
use cassmail_smtp::server::{AuthorRefusal, ForeignAuthor};
use cassmail_store::{RecordRows, StoreResult, further_senders};

use crate::directory::{Directory, Resolution};

/// At most this many addresses in `From`: each is looked up.
const MOST: usize = 20;

/// Whether a message of this account may have these authors. Each must deliver to the account (RFC
/// 6409 6.1). Addresses in domains that are not served here may be listed as its further senders
/// instead.
///
/// Returns the domain that signs the message: the first one that is served here, or else that of
/// the account.
pub(crate) async fn check_authors(
    authors: &[Address],
    (id, account): (AccountId, &Address),
    directory: &Directory,
    store: &(impl RecordRows + ?Sized),
) -> StoreResult<Result<Domain, AuthorRefusal>> {
    if authors.is_empty() || authors.len() > MOST {
        return Ok(Err(AuthorRefusal::Malformed));
    }
    let (mut here, mut elsewhere) = (None, Vec::new());
    for author in authors {
        match directory.resolve(author).await? {
            Resolution::Found(to) if to.include(id) => {
                here.get_or_insert_with(|| author.domain().clone());
            }
            Resolution::NotLocal => elsewhere.push(author),
            Resolution::Found(_) | Resolution::Unknown | Resolution::Disabled => {
                return Ok(Err(AuthorRefusal::NotYours));
            }
        }
    }
    let here = here.unwrap_or_else(|| account.domain().clone());
    if elsewhere.is_empty() {
        return Ok(Ok(here));
    }
    let listed = further_senders(store, id).await?;
    let listed: Vec<Address> = listed.iter().map(|one| directory.canonical(one)).collect();
    let is_foreign = |author: &&Address| !listed.contains(&directory.canonical(author));
    let foreign = elsewhere.into_iter().find(is_foreign);
    Ok(foreign.map_or(Ok(here), |author| {
        Err(AuthorRefusal::NotAllowed(Box::new(ForeignAuthor {
            account: account.clone(),
            author: author.clone(),
        })))
    }))
}

/// Whether an account may name this address in MAIL (RFC 6409 6.1). Mail programs use the address
/// of `From` there, so the same addresses are allowed.
pub(crate) async fn is_own_sender(
    sender: &Address,
    account: AccountId,
    directory: &Directory,
    store: &(impl RecordRows + ?Sized),
) -> StoreResult<bool> {
    Ok(match directory.resolve(sender).await? {
        Resolution::Found(to) => to.include(account),
        Resolution::NotLocal => {
            let (listed, sender) = (
                further_senders(store, account).await?,
                directory.canonical(sender),
            );
            listed.iter().any(|one| directory.canonical(one) == sender)
        }
        Resolution::Unknown | Resolution::Disabled => false,
    })
}
