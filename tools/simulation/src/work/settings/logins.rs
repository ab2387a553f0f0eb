//! Changes who can log in: passwords, app passwords, administrators, second factors and tokens.

use std::net::IpAddr;
use std::time::Duration;

use cassmail_mail::{Clock as _, Secret, hex};
use cassmail_service::administration::accounts::NewPassword;
use cassmail_service::administration::administrators::{
    AdminIdentity, AdminLoginAttempt, Principal, SecondFactorKey,
};
use cassmail_service::{Source, WebClient};
use cassmail_store::directory::{AdminName, DomainAccess, LoginService, Rights, Role, Token};
use sha2::{Digest as _, Sha256};

use super::changes::{Draw, ON};
use super::{ACCOUNT, ADMINISTRATOR, Setting, Subject, parse};
use crate::checker::Fate;
use crate::checker::settings::{Change, Values, key};
use crate::server::Server;
use crate::work::PASSWORD;
use crate::work::accounts::{address, password};

/// Longer than any run.
const TOKEN_TTL: Duration = Duration::from_hours(100 * 24);

/// The state of a recovery code with which somebody has logged in.
pub(super) const USED: &str = "used";

/// The password for which a value of [`Setting::Password`] stands.
pub(crate) fn password_text(value: &str) -> String {
    format!("{PASSWORD}{value}")
}

/// The values of all passwords that a subject may have, the latest first.
pub(super) fn passwords(server: &Server, subject: Subject) -> Vec<String> {
    let mut values = server.run().checker().settings.passwords(subject);
    values.push(String::new());
    values
}

fn web_client() -> WebClient {
    let address = IpAddr::from([192, 0, 2, 7]);
    let source = Source::of(address).exempted();
    WebClient { address, source }
}

pub(super) async fn is_accepted(server: &Server, login: AdminLoginAttempt) -> bool {
    let logins = &server.services.admin_logins;
    logins.check(&login, web_client().source).await.is_ok()
}

pub(super) async fn redeem(server: &Server, code: &str) -> bool {
    let name = ADMINISTRATOR.to_owned();
    let code = Secret::new(code.to_owned());
    is_accepted(server, AdminLoginAttempt::SecondFactor { name, code }).await
}

/// The listed tokens of the administrator, or those without an owner.
pub(super) async fn tokens(server: &Server, subject: Subject) -> Vec<Token> {
    let mut tokens = server
        .services
        .admins
        .tokens(&Principal::owner())
        .await
        .unwrap_or_default();
    tokens.retain(|token| token.owner.is_some() == (subject == Subject::Administrator));
    tokens
}

fn administrator() -> Principal {
    Principal {
        identity: AdminIdentity::Administrator(parse(ADMINISTRATOR)),
        ..Principal::owner()
    }
}

impl Draw<'_> {
    /// Lets the owner of the subject make the change, if they may and can log in.
    pub(super) async fn act_as_user(&mut self) {
        use Setting as S;
        match (self.subject, self.setting) {
            (Subject::Administrator, S::Password | S::Rights | S::SecondFactor) => {
                self.principal = administrator();
                self.session = Some(String::new());
            }
            (
                Subject::Account,
                S::Password | S::AppPassword | S::Forward | S::Entry | S::Marked | S::Vacation,
            ) => self.open_session().await,
            _ => {}
        }
    }

    /// Tries all passwords, as a thief would who has known each of them.
    async fn open_session(&mut self) {
        let server = self.server;
        let page = &server.services.user_page;

        for value in passwords(server, self.subject) {
            let mut login = Change::new(server, self.subject, Values::new());
            let Ok(token) = page
                .log_in(ACCOUNT, &password_text(&value), web_client())
                .await
            else {
                continue;
            };

            if let Ok(Some(session)) = page.resume(&token).await {
                self.administration.act_for(&session.identity());
                self.session = Some(value.clone());

                login.session = Some(value);
                login.command.is_by_user = true;
                login.command = login.command.ended(server, Fate::Uncertain);
                server
                    .run()
                    .checker()
                    .settings
                    .sessions
                    .push((login, token));
            }
            return;
        }
    }

    /// Stores a secret that a command has returned, so that it can be tried after healing.
    fn remember(&self, member: String, secret: Option<Secret>) {
        if let Some(secret) = secret {
            let secrets = &mut self.server.run().checker().settings.secrets;
            secrets.insert((self.setting, member), secret.expose().to_owned());
        }
    }

    pub(super) async fn change_credentials(mut self) {
        self.is_on |= self.setting == Setting::Password;
        let admin = &self.administration;
        let account = &address(ACCOUNT);
        let name = self.number.to_string();

        match self.setting {
            Setting::Password => {
                let text = password_text(&name);
                // The next login upgrades such a hash.
                let hash = format!("{{SHA256.HEX}}{}", hex(&Sha256::digest(&text)));
                let is_hash = self.session.is_none() && self.member == 0;
                let new_password = if is_hash {
                    NewPassword::Hash(hash)
                } else {
                    password(&text)
                };
                self.set("", name, admin.set_password(account, new_password))
                    .await;
            }
            Setting::Sessions => self.set("", "", admin.end_sessions(account)).await,
            _ if self.is_on => {
                let call = admin.add_app_password(account, &name, vec![LoginService::Pop3]);
                let (secret, _) = self.change(&name, ON).make(self.server, call).await;
                self.remember(name, secret);
            }
            _ => {
                let apps = admin.app_passwords(account).await.unwrap_or_default();
                if let Some(app) = apps.get(self.member).or(apps.last()) {
                    self.set(&app.name, "", admin.remove_app_password(account, &app.name))
                        .await;
                }
            }
        }
    }

    pub(super) async fn change_administrator(mut self) {
        self.is_on |= self.setting == Setting::Password;
        let admins = &self.server.services.admins;
        let principal = &self.principal;
        let name = parse::<AdminName>(ADMINISTRATOR);
        let value = self.number.to_string();
        let secret = Secret::new(password_text(&value));

        match (self.setting, self.is_on) {
            (Setting::Life, true) => {
                let mut change = self.change("", ON);
                change.values.insert(key(Setting::Password), value);
                change
                    .make(
                        self.server,
                        admins.add(principal, name, secret, Rights::all()),
                    )
                    .await;
            }
            (Setting::Life, false) => {
                let mut change = self.change("", "");
                // A removal that fails may have revoked the tokens.
                change.may_reset = vec![Setting::Token];
                change
                    .make(self.server, admins.remove(principal, &name))
                    .await;
            }
            (Setting::Password, _) => {
                let mut change = self.change("", value);
                change.may_reset = vec![Setting::SecondFactor];
                change
                    .make(self.server, admins.set_password(principal, &name, secret))
                    .await;
            }
            (Setting::Rights, is_restricted) => {
                let role = if is_restricted {
                    Role::ReadOnly
                } else {
                    Role::Full
                };
                let rights = Rights::of_role(role, DomainAccess::All);
                self.set("", ON, admins.set_rights(principal, &name, rights))
                    .await;
            }
            (Setting::SecondFactor, false) => {
                self.set("", "", admins.remove_second_factor(principal, &name))
                    .await;
            }
            (Setting::SecondFactor, true) => self.set_up_second_factor().await,
            (Setting::RecoveryCode, _) => self.use_recovery_code().await,
            _ => self.change_token().await,
        }
    }

    async fn change_token(&self) {
        let admins = &self.server.services.admins;
        let label = self.number.to_string();
        let principal = match self.subject {
            Subject::Administrator => administrator(),
            _ => Principal::owner(),
        };

        if self.is_on {
            let call = admins.add_token(&principal, &label, Rights::all(), TOKEN_TTL);
            let (token, _) = self.change(&label, ON).make(self.server, call).await;
            self.remember(label, token.map(|token| token.text));
        } else if let Some(token) = tokens(self.server, self.subject).await.pop() {
            self.set(&token.label, "", admins.revoke(&principal, &token.id))
                .await;
        }
    }

    /// Sets up a second factor. This counts as a user's change, since only its owner can make it.
    async fn set_up_second_factor(mut self) {
        self.setting = Setting::SecondFactor;
        self.is_on = true;
        self.session = Some(String::new());

        let text = format!("{:020}", self.number);
        let secret = totp_rs::Secret::new_stack(text.as_bytes().try_into().expect("20 digits"));
        let key = SecondFactorKey::from_base32(&secret.to_base32()).expect("a key");
        let app = totp_rs::Builder::new()
            .with_secret(secret)
            .build()
            .expect("an app");
        let code = app
            .generate(self.server.launch.clock.wall().as_secs())
            .to_string();

        let principal = administrator();
        let name = parse(ADMINISTRATOR);
        let call = self
            .server
            .services
            .admin_logins
            .second_factors()
            .confirm(&principal, &name, &key, &code);
        let (codes, _) = self.change("", text).make(self.server, call).await;

        // A recovery code is stored with its state, which is empty until the code is used.
        let secrets = &mut self.server.run().checker().settings.secrets;
        for code in codes.into_iter().flatten() {
            secrets.insert(
                (Setting::RecoveryCode, code.expose().to_owned()),
                String::new(),
            );
        }
    }

    /// Logs in with an unused code. If none works, a second factor is set up.
    async fn use_recovery_code(self) {
        let secrets = self.server.run().checker().settings.secrets.clone();
        for ((setting, code), state) in secrets {
            if setting == self.setting && state != USED && redeem(self.server, &code).await {
                self.server
                    .run()
                    .history
                    .note(format_args!("uses the recovery code {code}"));
                return self.remember(code, Some(Secret::new(USED.to_owned())));
            }
        }

        self.set_up_second_factor().await;
    }
}
