//! Thunderbird without a window, with a profile for one account.
//!
//! A script that runs at its start calls what its buttons call; see `work.cfg`.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use cassmail_testbed::Enclosure;

/// The preferences of a profile without an account. Thunderbird asks only the domain itself for
/// settings, not the database of its makers, and opens no dialog of its own.
const WITHOUT_ACCOUNT: &str = r#"
user_pref("mailnews.auto_config_url", "");
user_pref("mail.provider.suppress_dialog_on_startup", true);
user_pref("mail.shell.checkDefaultClient", false);
"#;

pub(crate) struct Thunderbird {
    pub(crate) enclosure: Enclosure,
    pub(crate) profile: PathBuf,
}

impl Thunderbird {
    pub(crate) fn new(layers: PathBuf, folder: &Path) -> Self {
        let enclosure = Enclosure::new(layers, folder.join("enclosure"));
        enclosure.write(
            "/usr/lib/thunderbird/cassmail.cfg",
            concat!(include_str!("work.cfg"), include_str!("imap.js")),
        );
        let preferences = "/usr/lib/thunderbird/defaults/pref/autoconfig.js";
        enclosure.write(preferences, include_str!("autoconfig.js"));
        let profile = folder.join("profile");
        fs::create_dir(&profile).expect("a temporary folder");
        Self { enclosure, profile }
    }

    /// Like [`Self::runs`], but the profile has no account: Thunderbird first sets one up, and
    /// also trusts `authority`, which is in PEM form.
    #[track_caller]
    pub(crate) fn sets_up(
        &self,
        address: &str,
        password: &str,
        authority: &str,
        steps: &[&str],
    ) -> Vec<usize> {
        let authority: String = authority
            .lines()
            .filter(|line| !line.starts_with('-'))
            .collect();
        let fields = format!(
            "\"address\":\"{address}\",\"password\":\"{password}\",\"authority\":\"{authority}\""
        );
        self.runs(WITHOUT_ACCOUNT, &fields, steps)
    }

    /// Starts it, runs these steps, and returns their results when it has ended.
    ///
    /// `fields` are those of the task in JSON that say which account to use.
    #[track_caller]
    pub(crate) fn runs(&self, preferences: &str, fields: &str, steps: &[&str]) -> Vec<usize> {
        let preferences = quiet_preferences() + preferences;
        fs::write(self.profile.join("user.js"), preferences).expect("free disk space");
        let answer = self.profile.join("answer");
        drop(fs::remove_file(&answer));
        let task = format!(
            "CASSMAIL_TASK={{\"answer\":\"{}\",{fields},\"steps\":{steps:?}}}",
            answer.display()
        );
        let home = format!("HOME={}", self.profile.display());
        let profile = self.profile.display().to_string();
        let program = "/usr/lib/thunderbird/thunderbird";
        let words = [
            "env",
            &task,
            &home,
            program,
            "--headless",
            "--no-remote",
            "--profile",
        ];
        let ended = self
            .enclosure
            .run(&[&words, [profile.as_str()].as_slice()].concat());
        let answer = fs::read_to_string(&answer).unwrap_or_default();
        let counts = answer.strip_prefix("well ");
        let counts = counts.unwrap_or_else(|| panic!("{fields} {steps:?}: {answer}\n{ended:?}"));
        counts
            .split(' ')
            .map(|count| count.parse().expect("counts are numbers"))
            .collect()
    }

    /// The subjects that its list of messages had at the step `list`, one in each line.
    pub(crate) fn subjects(&self) -> String {
        fs::read_to_string(self.profile.join("answer.subjects")).expect("the step has run")
    }
}

/// There is no network, so its notices are switched off.
fn quiet_preferences() -> String {
    let mut text = String::new();
    let quiet = [
        "network.captive-portal-service.enabled",
        "network.connectivity-service.enabled",
        "datareporting.policy.dataSubmissionEnabled",
        "extensions.update.enabled",
        "app.update.enabled",
    ];
    for name in quiet {
        let _ = writeln!(text, "user_pref(\"{name}\", false);");
    }
    text
}
