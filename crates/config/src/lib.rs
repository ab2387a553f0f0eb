//! Configuration: the file format, its defaults, merging, and errors.
//!
//! `default.toml` is complete and commented. It is the base layer at run time, the output of
//! `cassmail config default`, and the source of `docs/reference/configuration.md`. A setting that
//! is not in it does not exist. A file and the environment override it; unknown keys in either are
//! errors.
//!
//! Everything is parsed into its final type at once, so that an error names file, line, key and
//! expectation, in one line.
//!
//! Not in this crate, on purpose: behaviour, since each crate has its own options and the binary
//! converts. Passwords and keys: settings name their files, so that the configuration can be shown
//! without masking.
//!
//! Read first: [`Settings`], [`load`], `default.toml`.

mod changes;
mod documentation;
mod environment;
mod error;
mod imap_listeners;
mod known;
mod layer;
mod ldap;
mod lists;
mod loader;
mod old_names;
mod raw_value;
mod reader;
mod relations;
mod secret;
mod settings;
mod show;
mod value;

pub use changes::changes;
pub use documentation::documentation;
pub use error::{Problem, Problems};
pub use imap_listeners::proposed_imap_listeners;
pub use layer::Origin;
pub use ldap::Ldap;
pub use loader::{Loaded, load, load_only, load_path};
pub use old_names::OLD_NAMES;
pub use relations::{Advice, check};
pub use secret::{Secret, SecretError, check_secret_file, read_secret, read_secret_bytes};
pub use settings::{
    Acme, Admin, BareNewline, Cassandra, Codec, Dane, Directory, Dns, Embedded, GuessLimit,
    Identity, Imap, Inbound, InboundMode, Language, Limits, Listener, LocalPartCase, Log,
    LogFormat, Login, Notices, Outbound, OutboundMode, Pop3, Retention, RetentionMode, Role, Route,
    SecondFactorMode, Settings, Shutdown, Smarthost, SmarthostTls, Smtp, Store, StoreKind, Tls,
    Web,
};
pub use show::{ShownSettings, show};
pub use value::{ByteSize, FileMode, FilePairs, HttpUrl, Interval, Replicas};

/// The commented defaults, which are the documentation and the base layer.
pub const DEFAULT: &str = include_str!("../default.toml");
