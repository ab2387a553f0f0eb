//! Installs Debian programs for the tests, each in layers over the system's own folders.
//!
//! Packages of mail servers exclude each other, and a test must not change the system's mail. So
//! apt installs each one in its own namespace, whose `/usr`, `/etc` and `/var` write to a folder
//! under `target/layers`. Users, queues and settings are there as Debian creates them, and the
//! system does not see them. The tests run the programs with these layers (`cassmail_testbed`,
//! `Enclosure`).

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail};

use super::Extent;
use crate::command::{command, root, say};

/// The programs with which the tests send, fetch and compare: the name of the layers, and their
/// packages. Thunderbird has 88 MB to download and 306 MB on the disk; only Firefox is as large.
const LAYERS: [(&str, &[&str]); 22] = [
    // With the program that installs a base for images.
    ("buildah", &["buildah", "debootstrap", "wget"]),
    // With an authority that it can ask without a network.
    ("certbot", &["certbot", "pebble"]),
    // Both want a program that sends mail, and would choose Exim.
    ("courier-pop", &["courier-pop", "msmtp-mta"]),
    ("cyrus-pop3d", &["cyrus-pop3d", "msmtp-mta", "sasl2-bin"]),
    // With other programs that call sendmail.
    (
        "cron",
        &[
            "cron",
            "git-email",
            "libmailtools-perl",
            "mailutils",
            "mutt",
            "php-cli",
        ],
    ),
    (
        "dovecot",
        &["dovecot-imapd", "dovecot-lmtpd", "dovecot-pop3d"],
    ),
    ("exim4-daemon-light", &["exim4-daemon-light"]),
    // With the module that reads the journal.
    ("fail2ban", &["fail2ban", "python3-systemd", "systemd"]),
    ("firefox-esr", &["firefox-esr"]),
    ("knot", &["knot"]),
    // lintian excludes nothing, but has 125 packages.
    ("lintian", &["lintian"]),
    ("nginx", &["nginx", "python3-certbot-nginx", "pebble"]),
    ("opendkim", &["opendkim"]),
    ("opensmtpd", &["opensmtpd"]),
    // With the mechanisms for a login at a smarthost.
    ("postfix", &["postfix", "libsasl2-modules"]),
    // With the database and the web server of its page in the manual.
    (
        "roundcube",
        &["nginx", "php-fpm", "roundcube", "roundcube-sqlite3"],
    ),
    // With a scanner for viruses, without its signatures.
    ("rspamd", &["rspamd", "clamav-daemon"]),
    // With the parts of a domain controller.
    (
        "samba",
        &[
            "samba",
            "samba-ad-provision",
            "samba-dsdb-modules",
            "samba-vfs-modules",
        ],
    ),
    ("slapd", &["slapd", "ldap-utils"]),
    // With a web server that takes port 80.
    (
        "systemd",
        &["systemd", "systemd-container", "dbus", "apache2"],
    ),
    ("thunderbird", &["thunderbird"]),
    // With programs that sign zones.
    ("unbound", &["unbound", "ldnsutils"]),
];

/// Installs the packages after `$2` in layers in `$1`, then runs the commands in `$2`. No service
/// is started, and the index of manuals is not written.
///
/// Docker mounts `resolv.conf` and `hosts` over empty files, and systemd links the first into
/// `/run`. An overlay shows neither, so the layer gets their content.
///
/// A layer that adds a user does not see those that the system adds later, and dpkg stops if
/// `statoverride` names one of them. So each layer gets its own copy, by opening it for writing.
const INSTALL: &str = r#"
own=$1 afterwards=$2
shift 2
mkdir -p "$own/etc"
for file in /etc/resolv.conf /etc/hosts; do
    [ ! -e $file ] || cp --dereference $file "$own$file"
done
for folder in usr etc var; do
    mkdir -p "$own/$folder" "$own/work/$folder"
    mount -t overlay overlay -o "lowerdir=/$folder" \
        -o "upperdir=$own/$folder,workdir=$own/work/$folder" "/$folder"
done
: >> /var/lib/dpkg/statoverride
mkdir -p "$own/run"
mount --bind "$own/run" /run
printf '#!/bin/sh\nexit 101\n' > /usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
rm -f /var/lib/man-db/auto-update
export DEBIAN_FRONTEND=noninteractive
# The default of this question depends on the databases of the machine.
echo 'roundcube-core roundcube/database-type select sqlite3' | debconf-set-selections
install() { apt-get install -y -qq --no-install-recommends "$@" > "$own/log" 2>&1; }
# Old lists may do.
install "$@" || { apt-get update -qq && install "$@"; } || { cat "$own/log"; exit 1; }
apt-get clean
sh -euc "$afterwards" >> "$own/log" 2>&1 || { cat "$own/log"; exit 1; }
"#;

/// Installs a minimal Debian 12 in `/var/lib/base-image`, which the tests use in place of the image
/// `debian:12-slim`. It has no sources of packages, so that a build needs no network.
const INSTALL_BASE_IMAGE: &str = "
base=/var/lib/base-image
debootstrap --variant=minbase --include=ca-certificates bookworm $base
rm -r $base/etc/apt/sources.list $base/var/lib/apt/lists/* $base/var/cache/apt/* $base/dev/*
";

/// Starts rspamd once, without a network: it compiles its patterns for a minute, and keeps them.
const COMPILE_PATTERNS: &str = r#"
unshare --net sh -c 'ip link set lo up; rspamd --no-fork --user _rspamd --group _rspamd' &
timeout 900 sh -c 'until grep -qs "expressions to the hyperscan tree" /var/log/rspamd/*.log
    do sleep 1; done'
"#;

/// Creates the domain clinic.example, once for all tests. The attributes of its files go into a
/// database, since not every file system can store them.
const PROVISION_DOMAIN: &str = r"
rm /etc/samba/smb.conf
unshare --net samba-tool domain provision --realm CLINIC.EXAMPLE --domain CLINIC --host-name dc1 \
    --dns-backend NONE --option 'server services = ldap' \
    --option 'vfs objects = dfs_samba4 acl_xattr xattr_tdb'
";

/// The only layer that the ordinary run of CI needs.
const ORDINARY: &str = "opendkim";

/// The names of the layers that are needed and missing.
pub(crate) fn missing(extent: Extent) -> Vec<&'static str> {
    let names = LAYERS.into_iter().map(|(name, _)| name);
    names
        .filter(|name| extent == Extent::Full || *name == ORDINARY)
        .filter(|name| !folder(name).join("complete").is_file())
        .collect()
}

/// Installs a layer, again if it is incomplete.
pub(crate) fn install(name: &str) -> Result<()> {
    let layer = LAYERS.into_iter().find(|(known, _)| *known == name);
    let (_, packages) = layer.context("no such layer")?;
    let folder = folder(name);
    if folder.exists() {
        fs::remove_dir_all(&folder).with_context(|| format!("{} stays", folder.display()))?;
    }
    fs::create_dir_all(&folder)?;
    let own = folder.display().to_string();
    let spaces = [
        "--mount",
        "--pid",
        "--fork",
        "--kill-child",
        "--mount-proc",
        "--",
    ];
    let afterwards = match name {
        "buildah" => INSTALL_BASE_IMAGE,
        "rspamd" => COMPILE_PATTERNS,
        "samba" => PROVISION_DOMAIN,
        _ => "",
    };
    let mut unshare = command("unshare", &spaces);
    unshare
        .args(["sh", "-euc", INSTALL, "install", &own, afterwards])
        .args(packages);
    say(&format!("installing {name} in {own}, only for tests"));
    let status = unshare.status().context("failed to start unshare")?;
    if !status.success() {
        bail!("{name} could not be installed in layers: {status}");
    }
    fs::write(folder.join("complete"), "")?;
    Ok(())
}

fn folder(name: &str) -> PathBuf {
    root().join("target/layers").join(name)
}
