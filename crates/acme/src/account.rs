//! The one account of all nodes, and the answer to challenges.
//!
//! That answer is made of the challenge's token and the thumbprint of the account's key (RFC 8555
//! 8.1). So every node can give it without knowing of the order, and it is of use to no other
//! account.

use std::time::Duration;

use cassmail_mail::Moment;
use cassmail_store::sets::certificates::{self, StoredAccount};
use cassmail_store::{seal, unseal};
use instant_acme::Key;
use zeroize::Zeroizing;

use crate::Acme;
use crate::authority::Authority;
use crate::error::OrderError;
use crate::transport::Transport;

/// The name to which the key is bound when it is sealed.
const KEY_NAME: &str = "acme account";

/// Anybody can send challenges, so the store is asked for them only this often.
const THUMBPRINT_TTL: Duration = Duration::from_secs(1);

/// Tokens of authorities have some 43 characters.
const MAX_TOKEN_LENGTH: usize = 256;

/// The private key of the account, in PKCS #8.
pub(crate) type AccountKey = Zeroizing<Vec<u8>>;

/// The thumbprint that was last read.
#[derive(Default)]
pub(crate) struct Thumbprint {
    text: Option<String>,
    fresh_until: Moment,
}

impl Acme {
    /// The answer to the challenge with this token (RFC 8555 8.3); none if that is no token, or if
    /// there is no account.
    pub async fn answer(&self, token: &str) -> Option<String> {
        let is_base64url = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        if !(1..=MAX_TOKEN_LENGTH).contains(&token.len()) || !token.bytes().all(is_base64url) {
            return None;
        }
        let mut known = self.thumbprint.lock().await;
        if self.parts.clock.now() >= known.fresh_until {
            if let Ok(account) = certificates::account(&*self.parts.store).await {
                known.text = account.map(|account| account.thumbprint);
            }
            known.fresh_until = self.parts.clock.now().after(THUMBPRINT_TTL);
        }
        Some(format!("{token}.{}", known.text.as_ref()?))
    }

    /// The stored key, if there is one.
    pub(crate) async fn account_key(&self) -> Result<Option<AccountKey>, OrderError> {
        let Some(account) = certificates::account(&*self.parts.store).await? else {
            return Ok(None);
        };
        let key = unseal(self.options.secret.as_ref(), KEY_NAME, &account.key);
        Ok(Some(key.map_err(OrderError::AccountKey)?.into()))
    }

    /// Creates an account, and returns the key that the store has afterwards: that of another node,
    /// if it has done the same a moment later.
    pub(crate) async fn create_account(
        &self,
        transport: &Transport,
    ) -> Result<AccountKey, OrderError> {
        let (_, key) = Key::generate_pkcs8()?;
        let key = Zeroizing::new(key.secret_pkcs8_der().to_vec());
        let authority = Authority::connect(self, transport, &key).await?;
        let sealed = seal(self.options.secret.as_ref(), KEY_NAME, &key);
        let account = StoredAccount {
            key: sealed.map_err(OrderError::AccountKey)?,
            thumbprint: authority.thumbprint().to_owned(),
        };
        certificates::put_account(&*self.parts.store, &account).await?;
        // Until then a node may answer with what it has read before.
        self.parts.clock.sleep(THUMBPRINT_TTL).await;
        Ok(self.account_key().await?.unwrap_or(key))
    }
}
