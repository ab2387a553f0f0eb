//! Password hashes: argon2id (RFC 9106), created and verified on a small pool of threads.
//!
//! A hash takes tens of milliseconds and as many megabytes on purpose. So that this does not slow
//! down everything else, threads are limited, and logins that would wait too long are told to try
//! later. SCRAM keys (RFC 5802) are created next to the hash, on the same threads.
//!
//! Hashes of other servers are verified, too, until the next login replaces them. Their cost is not
//! chosen here, so they have one thread and a queue of their own: they delay no other login, and
//! only one of them needs memory at a time.

mod argon2id;
mod crypt64;
mod james;
mod md5_crypt;
mod schemes;
mod verify;
mod workers;

use std::sync::Arc;

use argon2::{Algorithm, Params};
use cassmail_mail::{Domain, Secret};
use cassmail_outbound::CpuWork;
use cassmail_store::directory::{AppPassword, Credentials, ldap_entry_id};
use cassmail_wire::sasl::saslprep;
use cassmail_wire::sasl::scram::ScramKeys;

use crate::login::hash_pool::Memory;
use crate::login::salt::{SaltSecret, Salts, ScramParameters};
use crate::login::turns::Turns;
use argon2id::{decoy, hash};
pub(crate) use james::JAMES;
pub use james::james_hash;
pub(crate) use schemes::BCRYPT_SHA256;
use schemes::{DigestSalt, Hash};
pub use schemes::{HashError, usual_spelling};
use workers::HashWorkers;
pub(crate) use workers::WaitingClient;

/// The cost of a hash, and how many may be computed at once.
#[derive(Debug, Clone)]
pub struct PasswordOptions {
    /// Memory of one hash, in KiB.
    pub memory_kib: u32,
    /// Passes over that memory.
    pub iterations: u32,
    /// Lanes.
    pub parallelism: u32,
    /// How many hashes are computed at once.
    pub workers: usize,
    /// Where hashes are computed.
    pub cpu_work: CpuWork,
    /// Returns the bytes of memory that the process can still get, if that is known.
    pub free_memory: fn() -> Option<u64>,
    /// How many hashes may wait for a worker.
    pub queue: usize,
    /// Minimum number of characters of a new password; 0 if none is configured.
    pub min_length: usize,
    /// Options of SCRAM keys; none if SCRAM is not offered.
    pub scram: Option<ScramOptions>,
}

/// Options of SCRAM keys.
#[derive(Debug, Clone)]
pub struct ScramOptions {
    /// How often the hash is iterated (RFC 7677 4: at least 4096).
    pub iterations: u32,
    /// The secret from which salts are derived.
    pub salt_secret: SaltSecret,
    /// Whether the listeners announce SCRAM, so that clients may choose it for any account.
    pub is_announced: bool,
}

/// Why a password could not be hashed or checked.
#[derive(Debug, thiserror::Error)]
pub enum PasswordError {
    /// The queue is full, or the login has waited in it for too long.
    #[error("failed to check a password: too many logins at once")]
    Overloaded,
    /// The parameters are out of the algorithm's range, or randomness failed.
    #[error("failed to hash a password: {0}")]
    Hash(String),
    /// Computing a hash would need this number of bytes, and could end the process.
    #[error("a password hash needs {} MiB of memory, which are not free", .0 >> 20)]
    OutOfMemory(u64),
    /// A hash in the store that cannot be read.
    #[error("failed to read a stored password hash: {0}")]
    Stored(String),
}

/// Creates and verifies hashes.
pub struct Passwords {
    params: Params,
    /// For argon2 with at most the configured cost.
    workers: HashWorkers,
    /// For all other hashes.
    foreign: HashWorkers,
    /// The order in which logins get to `foreign`.
    domains: Turns<Domain>,
    free_memory: fn() -> Option<u64>,
    min_length: usize,
    salts: Salts,
    /// None if no SCRAM keys are made.
    scram_iterations: Option<u32>,
    announces_scram: bool,
    /// What an unknown user's password is compared with, so that it takes the same time.
    decoy: Arc<str>,
}

impl Passwords {
    /// A pool with these costs.
    ///
    /// # Errors
    /// Costs out of the algorithm's range.
    pub fn new(options: &PasswordOptions) -> Result<Self, PasswordError> {
        let params = Params::new(
            options.memory_kib,
            options.iterations,
            options.parallelism,
            None,
        )
        .map_err(|error| PasswordError::Hash(error.to_string()))?;
        let decoy = decoy(&params);

        Ok(Self {
            params,
            workers: HashWorkers::start(options.workers, options.queue, options.cpu_work)?,
            foreign: HashWorkers::start(1, options.queue, options.cpu_work)?,
            domains: Turns::new(1),
            free_memory: options.free_memory,
            min_length: options.min_length,
            salts: Salts::new(options.scram.as_ref()),
            scram_iterations: options.scram.as_ref().map(|scram| scram.iterations),
            announces_scram: options
                .scram
                .as_ref()
                .is_some_and(|scram| scram.is_announced),
            decoy: decoy.into(),
        })
    }

    /// Minimum number of characters of a new password; 0 if none is configured.
    pub fn min_length(&self) -> usize {
        self.min_length
    }

    /// Creates the credentials of the account of this name for a new password. The account keeps
    /// its app passwords.
    pub async fn make(
        &self,
        password: Secret,
        name: &str,
        app_passwords: Vec<AppPassword>,
    ) -> Result<Credentials, PasswordError> {
        let params = self.params.clone();
        let others = Credentials {
            app_passwords,
            ..Credentials::of_hash(String::new())
        };
        let begin = self
            .scram_iterations
            .map(|_| self.scram_parameters(name, Some(&others)));

        // An administrator asked for it, who may wait: no limit on the queue.
        let hashed = self.workers.run(move |memory| {
            let hash = hash(&params, saslprep(password.expose()).as_bytes(), memory)?;
            Ok::<_, PasswordError>((hash, begin.map(|begin| keys(&password, &begin))))
        });
        let (password_hash, scram_sha_256) = hashed.await??;

        Ok(Credentials {
            password_hash,
            scram_sha_256,
            ..others
        })
    }

    /// Creates only the hash of a password, for a login that does not use SCRAM.
    pub async fn hash(&self, password: Secret) -> Result<String, PasswordError> {
        let params = self.params.clone();
        let hashed = self
            .workers
            .run(move |memory| hash(&params, saslprep(password.expose()).as_bytes(), memory));
        hashed.await?
    }

    /// The start of SCRAM exchanges for the account of this name. An account without keys, or one
    /// that does not exist, has a salt that looks like any other.
    pub(crate) fn scram_parameters(
        &self,
        name: &str,
        credentials: Option<&Credentials>,
    ) -> ScramParameters {
        self.salts.begin(name, credentials)
    }

    /// Creates the SCRAM keys of a further password of an account, such as an app password.
    pub(crate) async fn scram_keys(
        &self,
        password: Secret,
        name: &str,
        credentials: &Credentials,
    ) -> Result<Option<String>, PasswordError> {
        if self.scram_iterations.is_none() {
            return Ok(None);
        }
        let begin = self.scram_parameters(name, Some(credentials));
        let made = self.workers.run(move |_| keys(&password, &begin));
        made.await.map(Some)
    }

    /// Credentials with a hash from another server. They can be used for SCRAM only if the hash
    /// consists of SCRAM keys.
    pub(crate) fn import(&self, hash: &str) -> Result<Credentials, HashError> {
        let hash = &*usual_spelling(hash);
        let read = Hash::imported(hash)?;
        let keys = match &read {
            Hash::Scram(keys) if self.scram_iterations.is_some() => Some(keys.to_string()),
            _ => None,
        };
        // Older versions of cassmail can read it without its prefix.
        let hash = match schemes::split_scheme(hash) {
            Some((_, rest)) if rest.starts_with("$argon2id$") => rest,
            _ => hash,
        };
        Ok(Credentials {
            scram_sha_256: keys,
            ..Credentials::of_hash(hash)
        })
    }

    /// Whether a client that chooses an announced mechanism is refused with the right password.
    pub(crate) fn lacks_scram_keys(&self, credentials: &Credentials) -> bool {
        self.announces_scram
            && credentials.has_password()
            && !credentials.uses_ldap()
            && credentials.scram_sha_256.is_none()
    }

    /// Whether [`Passwords::upgrade`] would change these credentials.
    pub(crate) fn can_upgrade(&self, credentials: &Credentials) -> bool {
        let needs_keys = self.scram_iterations.is_some() && credentials.scram_sha_256.is_none();
        needs_keys || credentials.has_password() && !self.is_current(&credentials.password_hash)
    }

    /// The bytes that a foreign hash needs, if that is more than half of the free memory.
    pub(crate) fn large_memory_need(&self, stored: &str) -> Option<u64> {
        let needed = memory_need(stored).filter(|_| !self.is_within_cost(stored))?;
        (needed > (self.free_memory)()? / 2).then_some(needed)
    }

    /// Whether a stored hash is argon2id with the configured cost.
    fn is_current(&self, stored: &str) -> bool {
        let cost = |params: &Params| (params.m_cost(), params.t_cost(), params.p_cost());
        let has_cost = |hash| {
            matches!(hash, Hash::Argon2 { algorithm: Algorithm::Argon2id, params, .. }
                if cost(&params) == cost(&self.params))
        };
        !stored.starts_with('{') && Hash::stored(stored).is_ok_and(has_cost)
    }

    /// Whether a stored hash is argon2 that needs no more memory and time than a new one.
    fn is_within_cost(&self, stored: &str) -> bool {
        matches!(Hash::stored(stored), Ok(Hash::Argon2 { params, .. })
            if params.m_cost() <= self.params.m_cost() && params.t_cost() <= self.params.t_cost())
    }

    /// Replaces a hash of another scheme or cost, or none, and adds missing SCRAM keys, now that
    /// the password is known. Imported SCRAM keys are replaced as well: their salt and iterations
    /// differ from those that unknown accounts have.
    pub(crate) async fn upgrade(
        &self,
        password: Secret,
        name: &str,
        credentials: Credentials,
    ) -> Result<Credentials, PasswordError> {
        if !self.is_current(&credentials.password_hash) {
            let upgraded = self.make(password, name, credentials.app_passwords).await?;
            return Ok(Credentials {
                former: credentials.former,
                session_epoch: credentials.session_epoch,
                ..upgraded
            });
        }
        Ok(Credentials {
            scram_sha_256: self.scram_keys(password, name, &credentials).await?,
            ..credentials
        })
    }

    /// Whether a user's password matches the credentials of an account in this domain; none if
    /// there is no such account.
    ///
    /// SCRAM keys are used if the account has them: they cost less than argon2id, and a thief of
    /// the store guesses at their price anyway. Domains take turns with their foreign hashes, so
    /// that the costly ones of a customer delay the logins of others by one hash at most.
    pub(crate) async fn verify_user(
        &self,
        client: &WaitingClient,
        password: Secret,
        account: Option<(&Domain, &Credentials)>,
    ) -> Result<bool, PasswordError> {
        let account = account.filter(|(_, credentials)| credentials.has_password());
        if let Some(keys) = self.keys_to_verify(account.map(|(_, credentials)| credentials)) {
            let verify = move |_: &mut Memory| verify::verify_keys(keys, password.expose());
            return Ok(self.workers.run_queued(client, verify).await? && account.is_some());
        }
        let _turn = match account {
            Some((domain, credentials)) if !self.is_within_cost(&credentials.password_hash) => {
                self.domains.wait(domain).await
            }
            _ => None,
        };
        let credentials = account.map(|(_, credentials)| credentials);
        self.verify(client, password, credentials).await
    }

    /// The SCRAM keys that stand for the hash of these credentials; without any, keys that take as
    /// long. Keys of other iterations may be much weaker or costlier than configured.
    fn keys_to_verify(&self, credentials: Option<&Credentials>) -> Option<ScramKeys> {
        let iterations = self.scram_iterations?;
        let Some(credentials) = credentials else {
            return Some(ScramKeys::decoy(&[], iterations));
        };
        let keys: ScramKeys = credentials.scram_sha_256.as_ref()?.parse().ok()?;
        (keys.iterations() == iterations).then_some(keys)
    }

    /// Whether the password matches the hash of these credentials. Without credentials, or if they
    /// have no password, it takes as long as argon2id and does not match.
    pub(crate) async fn verify(
        &self,
        client: &WaitingClient,
        password: Secret,
        credentials: Option<&Credentials>,
    ) -> Result<bool, PasswordError> {
        let credentials = credentials.filter(|credentials| credentials.has_password());
        let known = credentials.is_some();
        let stored: Arc<str> = match credentials {
            Some(credentials) => credentials.password_hash.as_str().into(),
            None => Arc::clone(&self.decoy),
        };

        let verified = if self.is_within_cost(&stored) {
            let verify =
                move |memory: &mut Memory| verify::verify(&stored, password.expose(), memory);
            self.workers.run_queued(client, verify).await
        } else {
            let free_memory = self.free_memory;
            let verify = move |_: &mut Memory| {
                check_memory(&stored, free_memory)?;
                // The memory of a foreign hash is freed at once.
                verify::verify(&stored, password.expose(), &mut Memory::new())
            };
            self.foreign.run_queued(client, verify).await
        };
        Ok(verified?? && known)
    }
}

/// The bytes of memory that a stored hash needs; `None` if it needs next to none.
fn memory_need(stored: &str) -> Option<u64> {
    Hash::stored(stored).ok()?.memory_bytes()
}

/// Fails if a hash needs more memory than is free. Linux would grant the allocation, and then end
/// the process that uses it.
fn check_memory(stored: &str, free_memory: fn() -> Option<u64>) -> Result<(), PasswordError> {
    match memory_need(stored) {
        Some(needed) if free_memory().is_some_and(|free| needed > free) => {
            Err(PasswordError::OutOfMemory(needed))
        }
        _ => Ok(()),
    }
}

fn keys(password: &Secret, begin: &ScramParameters) -> String {
    ScramKeys::derive(password, &begin.salt, begin.iterations).to_string()
}

/// Whether a password that matches a stored hash may still be mistyped. It must not replace that
/// hash, or the right one would be refused from then on.
pub(crate) fn is_ambiguous_match(stored: &str, password: &Secret) -> bool {
    match Hash::stored(stored) {
        Ok(Hash::James(hash)) => hash.is_ambiguous_for(password.expose()),
        _ => false,
    }
}

/// The scheme of a password hash from another server; an error if it cannot be verified here.
pub fn imported_scheme(hash: &str) -> Result<&'static str, HashError> {
    if ldap_entry_id(hash).is_some() {
        return Ok("LDAP");
    }
    Hash::imported(&usual_spelling(hash)).map(|hash| hash.scheme())
}

/// The password in clear text that follows `{PLAIN}` or `{CLEARTEXT}`.
pub fn marked_password(text: &str) -> Option<&str> {
    let (scheme, password) = schemes::split_scheme(text)?;
    ["PLAIN", "CLEARTEXT", "CLEAR"]
        .contains(&scheme.as_str())
        .then_some(password)
}

/// A stored hash with its scheme in braces, as Dovecot and others read it. For the digests of
/// hMailServer with a salt, and for `$bcrypt-sha256$`, others have no scheme: these stay as they
/// are.
pub(crate) fn with_scheme(stored: &str) -> String {
    if stored.starts_with('{') {
        return stored.to_owned();
    }
    let scheme = match Hash::stored(stored) {
        Ok(Hash::Yescrypt { .. }) => "CRYPT",
        Ok(Hash::Digest {
            salt: DigestSalt::None,
            ..
        }) => "PLAIN-MD5",
        Ok(hash) if stored.starts_with('$') && hash.scheme() != BCRYPT_SHA256 => hash.scheme(),
        _ => return stored.to_owned(),
    };
    format!("{{{scheme}}}{stored}")
}

/// The scheme of a stored hash that the next login replaces; none for argon2id.
pub(crate) fn old_scheme(credentials: &Credentials) -> Option<&'static str> {
    let scheme = || Hash::stored(&credentials.password_hash).map(|hash| hash.scheme());
    is_old(credentials).then(|| scheme().unwrap_or("unknown"))
}

fn is_old(credentials: &Credentials) -> bool {
    credentials.has_password()
        && !credentials.uses_ldap()
        && !credentials.password_hash.starts_with("$argon2id$")
}

#[cfg(test)]
pub(crate) mod tests {
    use std::sync::LazyLock;

    use cassmail_mail::{Clock, ManualClock, UnixTime};
    use cassmail_wire::Source;
    use futures_util::FutureExt as _;

    use super::*;

    static CLIENT: LazyLock<WaitingClient> = LazyLock::new(|| client(1, &clock()));

    fn clock() -> ManualClock {
        ManualClock::starting_at(UnixTime::from_micros(0))
    }

    fn client(last: u8, clock: &ManualClock) -> WaitingClient {
        let clock: Arc<dyn Clock> = Arc::new(clock.clone());
        WaitingClient::new(Source::of([192, 0, 2, last].into()), &clock)
    }

    pub(crate) fn cheap() -> PasswordOptions {
        PasswordOptions {
            free_memory: || None,
            memory_kib: 8,
            iterations: 1,
            parallelism: 1,
            workers: 1,
            cpu_work: CpuWork::OffThread,
            queue: 1,
            min_length: 1,
            scram: Some(ScramOptions {
                is_announced: true,
                iterations: 16,
                salt_secret: SaltSecret::of(b"secret"),
            }),
        }
    }

    async fn made(passwords: &Passwords, text: &str) -> Credentials {
        let made = passwords.make(secret(text), "bob@here.example", Vec::new());
        made.await.unwrap()
    }

    fn secret(text: &str) -> Secret {
        Secret::new(text.to_owned())
    }

    #[tokio::test]
    async fn the_right_password_verifies_and_others_do_not() {
        let passwords = Passwords::new(&cheap()).unwrap();
        let credentials = made(&passwords, "open sesame").await;
        let verify = |text| passwords.verify(&CLIENT, secret(text), Some(&credentials));
        assert!(verify("open sesame").await.unwrap());
        assert!(!verify("open sesam").await.unwrap());
        assert!(!passwords.verify(&CLIENT, secret(""), None).await.unwrap());
    }

    /// RFC 6856 2.2, RFC 4616 2: typed with a combining accent or without, it is one password.
    #[tokio::test]
    async fn a_password_is_the_same_from_every_keyboard() {
        let passwords = Passwords::new(&cheap()).unwrap();
        let credentials = made(&passwords, "Caf\u{e9} IX").await;
        let verify = |text| passwords.verify(&CLIENT, secret(text), Some(&credentials));
        for same in ["Caf\u{e9} IX", "Cafe\u{301} IX", "Caf\u{e9}\u{a0}\u{2168}"] {
            assert!(verify(same).await.unwrap(), "{same}");
        }
        assert!(!verify("Cafe IX").await.unwrap());
    }

    #[tokio::test]
    async fn an_imported_hash_of_an_unnormalized_password_verifies() {
        let passwords = Passwords::new(&cheap()).unwrap();
        let typed = "Cafe\u{301}";
        let hash = hash(&passwords.params, typed.as_bytes(), &mut Memory::new()).unwrap();
        let credentials = Credentials::of_hash(hash);
        let verified = passwords.verify(&CLIENT, secret(typed), Some(&credentials));
        assert!(verified.await.unwrap());
    }

    #[test]
    fn the_decoy_is_a_hash_with_the_costs_of_real_ones() {
        let passwords = Passwords::new(&cheap()).unwrap();
        assert_eq!(imported_scheme(&passwords.decoy), Ok("ARGON2ID"));
        let real = hash(&passwords.params, b"x", &mut Memory::new()).unwrap();
        let costs = |hash: &str| hash.split('$').take(4).collect::<Vec<_>>().join("$");
        assert_eq!(costs(&passwords.decoy), costs(&real));
        assert_eq!(passwords.decoy.len(), real.len());
    }

    #[tokio::test]
    async fn two_hashes_of_one_password_differ() {
        let passwords = Passwords::new(&cheap()).unwrap();
        let first = made(&passwords, "x").await;
        assert_ne!(first, made(&passwords, "x").await);
    }

    #[tokio::test]
    async fn keys_of_all_passwords_of_an_account_have_one_salt() {
        let passwords = Passwords::new(&cheap()).unwrap();
        let mut credentials = made(&passwords, "x").await;
        let salt_of = |keys: &Option<String>| {
            let keys: ScramKeys = keys.as_ref().unwrap().parse().unwrap();
            (keys.salt().to_owned(), keys.iterations())
        };
        let own = salt_of(&credentials.scram_sha_256);
        let keys = passwords.scram_keys(secret("y"), "bob@here.example", &credentials);
        assert_eq!(salt_of(&keys.await.unwrap()), own);
        // Also when the account's own password and the configured iterations have changed.
        let keys = ScramKeys::derive(&secret("y"), b"of old", 8).to_string();
        credentials.app_passwords.push(AppPassword {
            name: "phone".to_owned(),
            services: cassmail_store::directory::ServiceSet::default(),
            sha_256: String::new(),
            scram_sha_256: Some(keys),
            created_at: 0,
        });
        let apps = credentials.app_passwords.clone();
        let changed = passwords
            .make(secret("z"), "bob@here.example", apps)
            .await
            .unwrap();
        assert_eq!(salt_of(&changed.scram_sha_256), (b"of old".to_vec(), 8));
        assert!(changed.app_passwords == credentials.app_passwords);
    }

    #[tokio::test]
    async fn without_scram_no_keys_are_created() {
        let options = PasswordOptions {
            scram: None,
            ..cheap()
        };
        let passwords = Passwords::new(&options).unwrap();
        assert_eq!(made(&passwords, "x").await.scram_sha_256, None);
    }

    #[tokio::test]
    async fn a_full_queue_refuses_further_passwords() {
        let passwords = Passwords::new(&cheap()).unwrap();
        let _queued = Arc::clone(&passwords.workers.queue)
            .try_acquire_many_owned(2)
            .unwrap();
        let refused = passwords.verify(&CLIENT, secret("x"), None).await;
        assert!(matches!(refused, Err(PasswordError::Overloaded)));
    }

    /// Passwords whose only worker is busy while the permit is held.
    fn busy() -> (Passwords, tokio::sync::OwnedSemaphorePermit) {
        let options = PasswordOptions {
            cpu_work: CpuWork::InPlace,
            queue: 100,
            ..cheap()
        };
        let passwords = Passwords::new(&options).unwrap();
        let busy = Arc::clone(&passwords.workers.threads).try_acquire_owned();
        (passwords, busy.unwrap())
    }

    #[test]
    fn a_login_that_has_waited_too_long_is_not_computed() {
        let (passwords, busy) = busy();
        let clock = clock();
        let early = client(1, &clock);
        let mut check = Box::pin(passwords.verify_user(&early, secret("x"), None));
        assert!((&mut check).now_or_never().is_none());
        clock.advance(workers::MAX_WAIT);
        drop(busy);
        let checked = check.now_or_never();
        assert!(matches!(checked, Some(Err(PasswordError::Overloaded))));
    }

    #[tokio::test]
    async fn many_logins_of_one_source_delay_another_source_by_one_check() {
        let (passwords, busy) = busy();
        let clock = clock();
        let order = parking_lot::Mutex::new(Vec::new());
        let log_in = async |last| {
            let client = client(last, &clock);
            let checked = passwords.verify_user(&client, secret("x"), None).await;
            assert!(!checked.unwrap());
            order.lock().push(last);
        };
        let logins = futures_util::future::join_all([1, 1, 1, 1, 2].map(&log_in));
        futures_util::future::join(logins, async { drop(busy) }).await;
        assert_eq!(*order.lock(), [1, 2, 1, 1, 1]);
    }

    /// The hash is that of another password here, to show what was compared.
    #[tokio::test]
    async fn a_user_is_checked_by_scram_keys_only_if_they_are_as_configured() {
        let passwords = Passwords::new(&cheap()).unwrap();
        let credentials = Credentials {
            scram_sha_256: made(&passwords, "Caf\u{e9}").await.scram_sha_256,
            ..with_cost(8, 1)
        };
        let without_password = Credentials {
            scram_sha_256: credentials.scram_sha_256.clone(),
            ..Credentials::without_password()
        };
        let more_iterations = cheap().scram.map(|scram| ScramOptions {
            iterations: 17,
            ..scram
        });
        let domain = "here.example".parse().unwrap();
        for (scram, credentials, right) in [
            (cheap().scram, &credentials, Some("Cafe\u{301}")),
            (more_iterations, &credentials, Some("x")),
            (None, &credentials, Some("x")),
            (cheap().scram, &without_password, None),
        ] {
            let passwords = Passwords::new(&PasswordOptions { scram, ..cheap() }).unwrap();
            for text in ["Cafe\u{301}", "x", ""] {
                let account = Some((&domain, credentials));
                let verified = passwords.verify_user(&CLIENT, secret(text), account).await;
                assert_eq!(verified.unwrap(), Some(text) == right, "{text} {right:?}");
            }
        }
    }

    fn with_cost(memory_kib: u32, iterations: u32) -> Credentials {
        let params = Params::new(memory_kib, iterations, 1, None).unwrap();
        Credentials::of_hash(hash(&params, b"x", &mut Memory::new()).unwrap())
    }

    #[tokio::test]
    async fn expensive_hashes_wait_for_each_other_and_delay_no_other_login() {
        let options = PasswordOptions {
            workers: 2,
            cpu_work: CpuWork::InPlace,
            ..cheap()
        };
        let passwords = Passwords::new(&options).unwrap();
        let verify = |credentials: &Credentials| {
            let verified = passwords.verify(&CLIENT, secret("x"), Some(credentials));
            verified.now_or_never().map(Result::unwrap)
        };
        let bcrypt = Credentials::of_hash(format!("$2y$04${}", ".".repeat(53)));
        let one_is_computed = passwords.foreign.threads.try_acquire().unwrap();
        for foreign in [with_cost(16, 1), with_cost(8, 2), bcrypt] {
            assert_eq!(verify(&foreign), None);
        }
        assert_eq!(verify(&with_cost(8, 1)), Some(true));
        drop(one_is_computed);
        assert_eq!(verify(&with_cost(16, 1)), Some(true));
    }

    #[tokio::test]
    async fn an_upgrade_replaces_argon2id_of_a_higher_or_lower_cost() {
        let options = PasswordOptions {
            memory_kib: 16,
            scram: None,
            ..cheap()
        };
        let passwords = Passwords::new(&options).unwrap();
        for old in [with_cost(8, 1), with_cost(32, 1), with_cost(16, 2)] {
            assert!(passwords.can_upgrade(&old));
            let new = passwords.upgrade(secret("x"), "bob@here.example", old);
            let new = new.await.unwrap();
            assert!(new.password_hash.contains("$m=16,t=1,p=1$"));
            assert!(!passwords.can_upgrade(&new));
        }
    }

    #[tokio::test]
    async fn a_damaged_hash_is_a_server_error_and_no_wrong_password() {
        let passwords = Passwords::new(&cheap()).unwrap();
        let damaged = Credentials::of_hash("plain");
        let verdict = passwords
            .verify(&CLIENT, secret("plain"), Some(&damaged))
            .await;
        assert!(matches!(verdict, Err(PasswordError::Stored(_))));
    }

    #[tokio::test]
    async fn an_account_without_a_password_refuses_all() {
        let passwords = Passwords::new(&cheap()).unwrap();
        let none = Credentials::without_password();
        for text in ["", "*", "x"] {
            let verified = passwords.verify(&CLIENT, secret(text), Some(&none)).await;
            assert!(!verified.unwrap(), "{text}");
        }
    }

    #[tokio::test]
    async fn an_upgrade_replaces_an_old_hash_and_keeps_everything_else() {
        let passwords = Passwords::new(&cheap()).unwrap();
        let mut old = passwords.import("{SHA}NWoZK3kTsExUV00Ywo1G5jlUKKs=");
        let old = old.as_mut().unwrap();
        old.note_former(Some("former".to_owned()), UnixTime::from_micros(1));
        assert_eq!(
            (old_scheme(old), passwords.can_upgrade(old)),
            (Some("SHA"), true)
        );
        let new = passwords.upgrade(secret("1"), "bob@here.example", old.clone());
        let new = new.await.unwrap();
        assert_eq!(
            (old_scheme(&new), passwords.can_upgrade(&new)),
            (None, false)
        );
        assert!(new.former == old.former);
        assert!(
            passwords
                .verify(&CLIENT, secret("1"), Some(&new))
                .await
                .unwrap()
        );
    }

    #[test]
    fn exported_hashes_have_the_scheme_that_other_servers_expect() {
        let yescrypt = "$y$j9T$F5Jx5fExrKuPp53xLKQ..1$YkTzTAV3cjTKE8685u1rb5ryUi3/VdClz4RloOvVHZ9";
        let hmailserver = format!("abcdef{}", "0".repeat(64));
        for (stored, scheme) in [
            (
                "$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHQ$aGFzaGhhc2hoYXNoaGFzaA",
                "{ARGON2ID}",
            ),
            ("$1$vF4rlr2M$xxYGBq9DfF5bgf6bPzJov0", "{MD5-CRYPT}"),
            (yescrypt, "{CRYPT}"),
            ("5f4dcc3b5aa765d61d8327deb882cf99", "{PLAIN-MD5}"),
            ("{SHA}W8r/fyL/UzygmbNAjq2HbA67qac=", ""),
            (&hmailserver, ""),
        ] {
            let exported = with_scheme(stored);
            assert_eq!(exported, format!("{scheme}{stored}"));
            assert_eq!(
                imported_scheme(&exported),
                imported_scheme(stored),
                "{stored}"
            );
        }
    }

    /// So that clients that know only SCRAM can log in at once.
    #[test]
    fn imported_scram_keys_are_used_for_scram_if_it_is_offered() {
        let keys = "4096,c2FsdHNhbHQ=,AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=,\
                    AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
        let hash = format!("{{SCRAM-SHA-256}}{keys}");
        let imported = |scram| {
            let passwords = Passwords::new(&PasswordOptions { scram, ..cheap() }).unwrap();
            let credentials = passwords.import(&hash).unwrap();
            credentials
                .scram_sha_256
                .map(|keys| keys.parse::<ScramKeys>().unwrap())
        };
        assert_eq!(imported(cheap().scram).unwrap().iterations(), 4096);
        assert!(imported(None).is_none());
    }
}
