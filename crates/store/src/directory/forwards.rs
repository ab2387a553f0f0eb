//! The forward and the deputies of an account, and their format.
//!
//! An address is not a person: what was given to an account must not reach the next holder of its
//! address. So each target says whether it means an account or an address.

use std::fmt;

use cassmail_mail::{AccountId, Address, UnixTime};
use serde::{Deserialize, Serialize};

use super::record::{RecordError, parse};

const RECORD: &str = "an account";

/// Where an account forwards its new mail.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Forwarding {
    /// Who gets the mail, here or at other servers; at least one.
    pub targets: Vec<Target>,
    /// Whether the mailbox of the account gets the mail, too.
    pub keeps_copy: bool,
}

/// An account that gets a copy of all new mail of another one, mostly for some time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Deputy {
    /// The address of an account, or of an alias.
    pub address: Address,
    /// What the address stands for.
    pub binding: Binding,
    /// Mail that arrives from this time on is not copied.
    pub until: Option<UnixTime>,
}

/// Who gets a forward or a copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// The address, as people see it.
    pub address: Address,
    /// What the address stands for.
    pub binding: Binding,
}

/// What the address of a [`Target`] stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Binding {
    /// This account, at whatever address. The target ends with the account.
    Account(AccountId),
    /// Whoever gets the mail of the address, as for an alias.
    Address,
    /// The holder of the address, until an account there is removed. For addresses that are not
    /// known here yet, and for all targets that versions before 0.5.0 have written.
    Open,
    /// Like `Open`, for an address whose account of this generation was removed already.
    SuccessorOf(u64),
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ForwardingJson {
    targets: Vec<String>,
    /// In the order of the targets.
    #[serde(default, skip_serializing_if = "are_all_open")]
    bindings: Vec<Option<BindingJson>>,
    keeps_copy: bool,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct DeputyJson {
    address: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    binding: Option<BindingJson>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    until: Option<u64>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum BindingJson {
    Account([u8; 16]),
    Address,
    SuccessorOf(u64),
}

fn are_all_open(bindings: &[Option<BindingJson>]) -> bool {
    bindings.iter().all(Option::is_none)
}

impl Forwarding {
    /// The addresses of the targets.
    pub fn into_addresses(self) -> Vec<Address> {
        self.targets
            .into_iter()
            .map(|target| target.address)
            .collect()
    }

    pub(crate) fn to_json(&self) -> ForwardingJson {
        ForwardingJson {
            targets: self.targets.iter().map(ToString::to_string).collect(),
            bindings: self
                .targets
                .iter()
                .map(|target| target.binding.to_json())
                .collect(),
            keeps_copy: self.keeps_copy,
        }
    }

    pub(super) fn of_json(json: &ForwardingJson) -> Result<Self, RecordError> {
        let mut bindings = json.bindings.iter().copied();
        let targets = json.targets.iter().map(|address| {
            Ok(Target {
                address: parse(RECORD, address)?,
                binding: Binding::of_json(bindings.next().flatten()),
            })
        });
        Ok(Self {
            targets: targets.collect::<Result<_, _>>()?,
            keeps_copy: json.keeps_copy,
        })
    }
}

impl Deputy {
    /// A deputy that is not bound to an account yet.
    pub fn new(address: Address, until: Option<UnixTime>) -> Self {
        Self {
            address,
            binding: Binding::Open,
            until,
        }
    }

    /// Who gets the copies.
    pub fn target(&self) -> Target {
        Target {
            address: self.address.clone(),
            binding: self.binding,
        }
    }

    pub(crate) fn to_json(&self) -> DeputyJson {
        DeputyJson {
            address: self.address.to_string(),
            binding: self.binding.to_json(),
            until: self.until.map(UnixTime::as_micros),
        }
    }

    pub(super) fn of_json(json: &DeputyJson) -> Result<Self, RecordError> {
        Ok(Self {
            address: parse(RECORD, &json.address)?,
            binding: Binding::of_json(json.binding),
            until: json.until.map(UnixTime::from_micros),
        })
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.address.fmt(f)
    }
}

impl Binding {
    fn to_json(self) -> Option<BindingJson> {
        match self {
            Self::Account(id) => Some(BindingJson::Account(id.to_key())),
            Self::Address => Some(BindingJson::Address),
            Self::Open => None,
            Self::SuccessorOf(generation) => Some(BindingJson::SuccessorOf(generation)),
        }
    }

    fn of_json(json: Option<BindingJson>) -> Self {
        match json {
            Some(BindingJson::Account(key)) => Self::Account(AccountId::from_key(key)),
            Some(BindingJson::Address) => Self::Address,
            Some(BindingJson::SuccessorOf(generation)) => Self::SuccessorOf(generation),
            None => Self::Open,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forwards_keep_their_format() {
        let account = r#""bindings":[{"account":[7,7,7,7,7,7,7,7,7,7,7,7,7,7,7,7]}],"#;
        for (field, binding) in [
            ("", Binding::Open),
            (r#""bindings":["address"],"#, Binding::Address),
            (
                r#""bindings":[{"successor_of":2}],"#,
                Binding::SuccessorOf(2),
            ),
            (account, Binding::Account(AccountId::from_key([7; 16]))),
        ] {
            let text = format!(r#"{{"targets":["a@x.example"],{field}"keeps_copy":true}}"#);
            let forwarding = Forwarding::of_json(&serde_json::from_str(&text).unwrap()).unwrap();
            assert_eq!(forwarding.targets[0].binding, binding);
            assert_eq!(serde_json::to_string(&forwarding.to_json()).unwrap(), text);
        }
    }
}
