//! The Debian package, installed by the real dpkg on a machine of its own: from there to the first
//! mail, through upgrades, and away again.

mod certificates;
mod cluster;
mod container;
mod encryption;
mod fail2ban;
mod internet;
mod life;
mod machine;
mod mail_programs;
mod manual;
mod notices;
mod old_clients;
mod optional_parts;
mod owner;
mod quality;
mod released;
mod sendmail;
mod setup;
mod systemd;
#[path = "../servers/thunderbird/program.rs"]
#[expect(dead_code, reason = "here it only sets up an account")]
mod thunderbird;
mod user;
