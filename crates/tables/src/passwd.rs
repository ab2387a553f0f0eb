//! Reads the fields after the password: those of shadow(5), and the extra fields of Dovecot.

use crate::table::Row;

/// What a line of a passwd file says besides name and password.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PasswdFields {
    /// Why the old server refused all or some logins.
    pub login_block: Option<LoginBlock>,
    /// The first day on which logins are refused, in days since 1970.
    pub expiry_day: Option<u64>,
    /// The quota in bytes.
    pub quota_bytes: Option<u64>,
    /// The quota in messages.
    pub quota_messages: Option<u64>,
    /// The names of extra fields that have no meaning here.
    pub ignored: Vec<String>,
}

/// An extra field of Dovecot that refuses logins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoginBlock {
    /// `nologin` or `fail`, with any value.
    All,
    /// `allow_nets` or `allow_real_nets`.
    OtherNetworks,
}

/// The columns before the extra fields: name, password, uid, gid, gecos, home, shell.
const STANDARD_COLUMNS: usize = 7;

impl PasswdFields {
    pub(crate) fn of(row: &Row<'_>) -> Self {
        let mut fields = Self::default();
        if is_shadow(row) {
            fields.expiry_day = expiry_day(row);
            return fields;
        }
        // Values of extra fields contain colons.
        let extra = row.text.splitn(STANDARD_COLUMNS + 1, ':');
        let extra = extra.skip(STANDARD_COLUMNS).flat_map(str::split_whitespace);
        for field in extra.map(|field| field.trim_matches(':')) {
            let (name, value) = field.split_once('=').unwrap_or((field, ""));
            if fields.apply(name, value).is_none() && !name.is_empty() {
                fields.ignored.push(name.to_owned());
            }
        }
        fields
    }

    /// Applies an extra field; none if it is not understood.
    fn apply(&mut self, name: &str, value: &str) -> Option<()> {
        match name {
            "nologin" | "fail" => self.login_block = Some(LoginBlock::All),
            "allow_nets" | "allow_real_nets" => {
                self.login_block.get_or_insert(LoginBlock::OtherNetworks);
            }
            "userdb_quota_rule" => {
                for limit in value.strip_prefix("*:")?.split(':') {
                    match limit.split_once('=')? {
                        ("storage", size) => self.quota_bytes = Some(bytes(size, 1024)?),
                        ("bytes", size) => self.quota_bytes = Some(bytes(size, 1)?),
                        ("messages", count) => self.quota_messages = Some(count.parse().ok()?),
                        _ => return None,
                    }
                }
            }
            // The names in Dovecot 2.4.
            "userdb_quota_storage_size" => self.quota_bytes = Some(bytes(value, 1)?),
            "userdb_quota_message_count" => self.quota_messages = Some(value.parse().ok()?),
            _ => return None,
        }
        Some(())
    }
}

/// Whether a row is a user of the system: root, or a user of `/etc/shadow` without a password.
pub(crate) fn is_system_user(row: &Row<'_>) -> bool {
    let (name, password) = (row.cell(0), row.cell(1));
    let is_locked = !password.is_empty() && password.chars().all(|c| matches!(c, '!' | '*'));
    name == "root" || !name.contains('@') && is_shadow(row) && is_locked
}

/// Whether a row has the nine fields of shadow(5), of which the last seven are numbers.
fn is_shadow(row: &Row<'_>) -> bool {
    let mut days = row.cells.iter().skip(2);
    days.len() == 7 && days.all(|cell| cell.is_empty() || cell.parse::<i64>().is_ok())
}

/// The day on which the account expires, or on which its expired password can no longer be used.
fn expiry_day(row: &Row<'_>) -> Option<u64> {
    let [changed, max_age, inactivity, expiry] =
        [2, 4, 6, 7].map(|column| row.cell(column).parse::<u64>().ok());
    let inactive = || {
        let changed = changed.filter(|day| *day > 0)?;
        changed.checked_add(max_age?)?.checked_add(inactivity?)
    };
    expiry.into_iter().chain(inactive()).min()
}

/// Reads a size of Dovecot, whose units are all powers of 1024: 1GB is 1 GiB there.
fn bytes(size: &str, default_unit: u64) -> Option<u64> {
    let number = size.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit = match size.strip_prefix(number)?.to_ascii_lowercase().as_str() {
        "" => default_unit,
        "b" => 1,
        "k" | "kb" | "kib" => 1 << 10,
        "m" | "mb" | "mib" => 1 << 20,
        "g" | "gb" | "gib" => 1 << 30,
        "t" | "tb" | "tib" => 1 << 40,
        _ => return None,
    };
    number.parse::<u64>().ok()?.checked_mul(unit)
}
