//! What a machine reaches of the internet: the DNS, and a stand-in for Let's Encrypt.

use crate::machine::DebianMachine;

impl DebianMachine {
    /// A machine whose name the DNS does not have yet; none if this system cannot run it.
    pub(crate) fn on_the_internet() -> Option<Self> {
        let machine = Self::with_program("knot")?;
        machine.typed(include_str!("internet.sh"));
        Some(machine)
    }

    /// Adds the address of the machine to the DNS, as mail.clinic.example.
    pub(crate) fn publish_name(&self) {
        self.typed(
            "echo 'mail.clinic.example. 1 A 192.0.2.1' >> /run/internet/root.zone
            knotc --config /run/internet/knot.conf --blocking --force zone-reload .",
        );
    }

    /// Fails unless the system trusts the certificate at each port.
    #[track_caller]
    pub(crate) fn assert_trusted(&self) {
        self.typed(
            "name=mail.clinic.example
            for port in 443 465 993 995 '25 -starttls smtp' '587 -starttls smtp' \
                '110 -starttls pop3' '143 -starttls imap'
            do
                openssl s_client -verify_hostname $name -connect $name:$port < /dev/null 2>&1 |
                    grep 'Verification: OK'
            done",
        );
    }
}
