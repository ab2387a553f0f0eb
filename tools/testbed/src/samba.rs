//! Starts Samba as the domain controller of clinic.example, and manages its users.
//!
//! The enclosure's layers contain a provisioned domain, so each test gets its own copy at once.

use std::net::{Ipv4Addr, TcpStream};
use std::path::Path;

use crate::{EnclosedProgram, Enclosure, STARTUP, free_address};

const LDAPS_PORT: u16 = 636;

/// A running domain controller that serves only LDAP.
#[derive(Debug)]
pub struct Samba {
    /// A loopback address for this server alone, since Samba's ports cannot be changed.
    pub address: Ipv4Addr,
    program: EnclosedProgram,
}

impl Samba {
    /// Starts Samba with the certificate in these files, and waits until it listens.
    pub fn start(enclosure: &Enclosure, chain: &Path, key: &Path) -> Self {
        let address = free_address(LDAPS_PORT).expect("the rights of root");
        let program = enclosure.start(&[
            "samba",
            "--interactive",
            "--model=single",
            "--option=bind interfaces only=yes",
            &format!("--option=interfaces={address}/8"),
            &format!("--option=tls certfile={}", chain.display()),
            &format!("--option=tls keyfile={}", key.display()),
            "--option=tls cafile=",
        ]);

        let listens = || TcpStream::connect((address, LDAPS_PORT)).is_ok();
        program.process.wait_until(STARTUP, listens).expect("samba");
        Self { address, program }
    }

    /// Locks a user out after `count` wrong passwords.
    pub fn set_lockout_threshold(&self, count: u32) {
        let option = format!("--account-lockout-threshold={count}");
        let words = ["samba-tool", "domain", "passwordsettings", "set", &option];
        self.program.run(&words).assert_success();
    }

    /// Runs `samba-tool user` with these arguments.
    #[track_caller]
    pub fn user(&self, words: &[&str]) {
        self.program
            .run(&[&["samba-tool", "user"], words].concat())
            .assert_success();
    }
}
