//! The parts of the running server from which the admin API is built.

use std::sync::Arc;

use cassmail_acme::Acme;
use cassmail_admin::{AdminServices, ClientSettings, FirstSteps, PublicPort};
use cassmail_config::Settings;
use cassmail_net::{Certificates, ProcessClock};
use cassmail_service::Services;
use cassmail_telemetry::Metrics;

use super::process_control::ProcessControl;
use crate::wiring::OpenStore;

/// References to the parts of the server that the admin API needs.
#[derive(Clone, Copy)]
pub(crate) struct AppContext<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) services: &'a Services,
    pub(crate) opened: &'a OpenStore,
    pub(crate) metrics: &'a Arc<Metrics>,
    pub(crate) certificates: Option<&'a Certificates>,
    pub(crate) client_settings: &'a Arc<ClientSettings>,
    /// None if the server orders no certificates.
    pub(crate) acme: Option<&'a Arc<Acme>>,
    pub(crate) clock: &'a ProcessClock,
    pub(crate) process_control: &'a Arc<ProcessControl>,
    /// None outside of development mode.
    pub(crate) first_steps: Option<&'a FirstSteps>,
}

impl AppContext<'_> {
    /// The services that the admin API controls, including this process.
    pub(crate) fn administered(&self) -> AdminServices {
        let process_control = Arc::clone(self.process_control);
        AdminServices {
            public_port: self.public_port(),
            ..AdminServices::new(self.services, Some(process_control))
        }
    }

    /// The public port, if it can be reached by TLS.
    fn public_port(&self) -> Option<PublicPort> {
        let web = &self.settings.web;
        let has_own_tls = !web.listen.is_empty() && self.certificates.is_some();
        (has_own_tls || web.tls_in_front).then(|| PublicPort {
            client_settings: Arc::clone(self.client_settings),
            has_tls_in_front: web.tls_in_front,
        })
    }
}
