//! What only the developer tools of Chromium offer.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::{Browser, Chromium, Engine};

/// The color scheme that the browser reports as the user's preference.
#[derive(Debug, Clone, Copy)]
pub(in crate::browser) enum Scheme {
    Light,
    Dark,
}

impl Browser {
    pub(in crate::browser) fn prefer(&self, scheme: Scheme) {
        let value = format!("{scheme:?}").to_lowercase();
        let media = json!({ "features": [{ "name": "prefers-color-scheme", "value": value }] });
        self.tools().command("Emulation.setEmulatedMedia", &media);
    }

    /// Sets the size of text, as a user does in the settings of the browser.
    pub(in crate::browser) fn scale_text(&self, percent: u32) {
        let sizes = json!({ "standard": 16 * percent / 100, "fixed": 13 * percent / 100 });
        let sizes = json!({ "fontSizes": sizes });
        self.tools().command("Page.setFontSizes", &sizes);
    }

    /// From now on, pages get no script.
    pub(in crate::browser) fn block_scripts(&self) {
        let urls = json!({ "urls": ["*.js*"] });
        self.tools().command("Network.enable", &json!({}));
        self.tools().command("Network.setBlockedURLs", &urls);
    }

    /// From now on, runs this in each page before its own script.
    pub(in crate::browser) fn run_first(&self, source: &str) {
        let command = "Page.addScriptToEvaluateOnNewDocument";
        self.tools().command(command, &json!({ "source": source }));
    }

    /// A screenshot of the top of the page as WebP, which has a third of the size of a PNG.
    pub(in crate::browser) fn picture(&self, max_height: u32, quality: u32) -> Vec<u8> {
        let clip = self.ask_with(
            "const height = Math.min(Math.ceil(document.body.offsetHeight), arguments[0]);
            return { x: 0, y: 0, width: innerWidth, height, scale: 1 };",
            &json!([max_height]),
        );
        let wanted = json!({
            "format": "webp", "quality": quality, "clip": clip, "captureBeyondViewport": true,
        });
        let made = self.tools().command("Page.captureScreenshot", &wanted);
        let data = made["data"].as_str().expect("a picture");
        STANDARD.decode(data).expect("it is in base64")
    }

    /// The errors that the browser has logged since the last call, but not those of its own start
    /// page, which complains on a machine without a network.
    pub(in crate::browser) fn complaints(&self) -> Vec<String> {
        let mut log = self.tools().log();
        log.retain(|text| !text.starts_with("\"chrome://"));
        log
    }

    fn tools(&self) -> &Chromium {
        match &self.engine {
            Engine::Chromium(chromium) => chromium,
            Engine::Firefox(_) => panic!("only Chromium has these tools"),
        }
    }
}
