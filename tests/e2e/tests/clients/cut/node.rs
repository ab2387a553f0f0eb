//! A node as administrators, users and senders reach it.

use cassmail_testbed::{
    Configuration, Conversation, Maildrop, Port, ProgramResult, Server, Wire, ask_with,
    free_offset, http_request, serve_names,
};

// These passwords need no percent-encoding in a form.
pub(super) const OLD_PASSWORD: &str = "the-old-password";
pub(super) const NEW_PASSWORD: &str = "the-new-password";

pub(super) struct Node {
    pub(super) server: Server,
    web_port: u16,
    token: String,
}

/// The text between the first `start` and the next `end`.
fn between<'a>(text: &'a str, start: &str, end: char) -> &'a str {
    let (inner, _) = text
        .split_once(start)
        .and_then(|(_, rest)| rest.split_once(end))
        .unwrap_or_else(|| panic!("no {start} in {text}"));
    inner
}

impl Node {
    /// Starts a node in each data center; `None` without a second data center.
    pub(super) fn in_two_centers() -> Option<[Self; 2]> {
        let near_port = Port::Mx as u16 + free_offset();
        let far_port = Port::Mx as u16 + free_offset();
        let settings = |port: u16| {
            format!(
                "[web]\nlisten = [\"127.0.0.1:{port}\"]\n[inbound]\nmode = \"mark\"\n\
                 [dns]\nname_servers = [\"127.0.0.1:{}\"]\n",
                serve_names(Vec::new())
            )
        };
        let near_settings = settings(near_port);
        let far_settings = settings(far_port);

        let near = Server::configured_with(&Configuration::DEFAULT, &near_settings);
        let far = near.beside(&Configuration::DEFAULT, &far_settings)?;

        let token = near.answer(&["token", "add", "test"], "");
        let node = |server, web_port| Self {
            server,
            web_port,
            token: token.trim().to_owned(),
        };
        Some([node(near, near_port), node(far, far_port)])
    }

    /// Runs a command in which `#` stands for the domain. Its input is the new password.
    pub(super) fn run(&self, domain: &str, command: &str) -> ProgramResult {
        let command = command.replace('#', domain);
        let words: Vec<_> = command.split(' ').collect();
        self.server.command(&words, &format!("{NEW_PASSWORD}\n"))
    }

    /// Runs commands that have to succeed; returns the standard error of each.
    pub(super) fn run_all(&self, domain: &str, commands: &[&str]) -> Vec<String> {
        commands
            .iter()
            .map(|command| self.run(domain, command).assert_success().stderr)
            .collect()
    }

    /// Runs a command that has to succeed; returns its standard output.
    pub(super) fn output_of(&self, domain: &str, command: &str) -> String {
        self.run(domain, command).assert_success().text()
    }

    pub(super) fn add_accounts<const N: usize>(&self, addresses: [String; N]) {
        let lines = addresses.map(|address| format!("{address},{OLD_PASSWORD}\n"));
        self.server
            .administer(&["account", "import", "-"], &lines.concat());
    }

    /// Makes a call of the API that has to succeed.
    pub(super) fn call(&self, request: &str, body: &str) -> String {
        let wire = Wire::connect(self.server.port(Port::ApiInClear)).expect("a connection");
        let response = ask_with(wire, request, &self.token, "", body);
        assert!(response.starts_with("HTTP/1.1 20"), "{request}: {response}");
        response
    }

    pub(super) fn is_degraded(&self) -> bool {
        self.call("GET /v1/store", "").contains("degraded")
    }

    /// Logs in with POP3; `None` if the login is refused.
    pub(super) fn log_in(&self, address: &str, password: &str) -> Option<Maildrop> {
        let wire = Wire::connect(self.server.port(Port::Pop3)).expect("a connection");
        Maildrop::over(wire, address, password)
            .inspect_err(|error| assert!(error.to_string().contains("[AUTH]"), "{error}"))
            .ok()
    }

    /// Sends a message; returns the last reply.
    pub(super) fn offer(&self, sender: &str, recipient: &str) -> String {
        // No rule applies to mail from the loopback, so the PROXY header names another client.
        let client = [192, 0, 2, 1].into();
        let port = self.server.port(Port::Proxied);
        let mut conversation = Conversation::open_as_proxy_of(client, port).expect("a greeting");

        conversation
            .hand_over(sender, recipient, b"Subject: hello\r\n\r\nhello\r\n")
            .unwrap_or_else(|refusal| refusal.to_string())
    }

    /// Logs in to the users' page with the old password, and sends a form.
    pub(super) fn submit_as_user(&self, address: &str, path: &str, fields: &str) {
        let login = self.browse(
            "POST /login",
            "",
            &format!("name={address}&password={OLD_PASSWORD}"),
        );
        let cookie = between(&login, "set-cookie: ", ';');

        let page = self.browse(&format!("GET {path}"), cookie, "");
        let token = between(&page, "name=\"form_token\" value=\"", '"');

        let form = format!("form_token={token}&current_password={OLD_PASSWORD}&{fields}");
        let response = self.browse(&format!("POST {path}"), cookie, &form);
        let status = between(&response, " ", ' ');
        assert!(["200", "303"].contains(&status), "{response}");
    }

    fn browse(&self, request: &str, cookie: &str, form: &str) -> String {
        let wire = Wire::connect(self.web_port)
            .and_then(Wire::into_tls)
            .expect("TLS");
        let form_type = "Content-Type: application/x-www-form-urlencoded";
        let header = format!("Host: here.example\r\nCookie: {cookie}\r\n{form_type}\r\n");
        http_request(wire, request, &header, form).expect("a response")
    }
}
