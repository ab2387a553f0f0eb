//! The settings of a cluster. They are saved beside its data, so that a node restarts with the same
//! ones.

use anyhow::{Context as _, Result, bail};
use serde_json::{Value, json};

use super::layout::Layout;
use super::version::Version;

/// When a write is acknowledged: before or after its commit log is on the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sync {
    /// After; writes within 5 ms share a sync.
    Group,
    /// After; a sync begins as soon as the last one has ended.
    Batch,
    /// Before; a sync every ten seconds.
    Periodic,
}

impl Sync {
    pub(super) fn parse(text: &str) -> Result<Self> {
        let all = [Self::Group, Self::Batch, Self::Periodic];
        let found = all.into_iter().find(|sync| sync.name() == text);
        found.with_context(|| format!("no commit log mode: {text}; batch, group or periodic"))
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Group => "group",
            Self::Batch => "batch",
            Self::Periodic => "periodic",
        }
    }
}

/// The JIT compilers of the JVM.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Jit {
    /// Only the fast one: starts in half the time, runs at half the speed. For tests.
    C1,
    /// Both: for measurements, after a warm-up of a minute or two.
    Full,
}

impl Jit {
    pub(super) fn parse(text: &str) -> Result<Self> {
        match text {
            "c1" => Ok(Self::C1),
            "full" => Ok(Self::Full),
            _ => bail!("no such compiler: {text}; c1 or full"),
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::C1 => "c1",
            Self::Full => "full",
        }
    }
}

/// Whether clients may use TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Encryption {
    Off,
    /// Clients may use TLS with certificates on both sides, or no TLS.
    Offered,
}

/// All settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Settings {
    pub(super) layout: Layout,
    /// The version with which nodes start. Running nodes may have an earlier one.
    pub(super) version: Version,
    /// Whether the node has none of the settings for cassmail, and so no logins.
    pub(super) is_stock: bool,
    pub(super) sync: Sync,
    pub(super) jit: Jit,
    pub(super) encryption: Encryption,
    pub(super) heap_mib: u32,
    /// Lines for `cassandra.yaml`; they override the others.
    pub(super) yaml: Vec<String>,
    /// Options for `java`.
    pub(super) jvm: Vec<String>,
}

impl Settings {
    pub(super) fn new(layout: Layout) -> Self {
        Self {
            layout,
            version: Version::default(),
            is_stock: false,
            sync: Sync::Batch,
            jit: Jit::C1,
            encryption: Encryption::Off,
            heap_mib: 512,
            yaml: Vec::new(),
            jvm: Vec::new(),
        }
    }

    pub(super) fn to_json(&self) -> Value {
        json!({
            "layout": self.layout.name(),
            "added": self.layout.additions(),
            "removed": self.layout.removals(),
            "version": self.version.to_string(),
            "stock": self.is_stock,
            "sync": self.sync.name(),
            "jit": self.jit.name(),
            "encryption": self.encryption == Encryption::Offered,
            "heap_mib": self.heap_mib,
            "yaml": self.yaml,
            "jvm": self.jvm,
        })
    }

    pub(super) fn from_json(value: &Value) -> Result<Self> {
        let text = |name: &str| {
            let text = value[name].as_str();
            text.with_context(|| format!("no {name} in the settings of the cluster"))
        };
        let encrypts = value["encryption"].as_bool().unwrap_or_default();
        let encryption = if encrypts {
            Encryption::Offered
        } else {
            Encryption::Off
        };
        let mut layout = Layout::parse(text("layout")?)?;
        for center in numbers(&value["added"]) {
            layout.add(center)?;
        }
        for node in numbers(&value["removed"]) {
            layout.remove(layout.select_one(&node.to_string())?);
        }
        let version = value["version"].as_str().map(Version::parse);
        Ok(Self {
            layout,
            version: version.transpose()?.unwrap_or_default(),
            is_stock: value["stock"] == true,
            sync: Sync::parse(text("sync")?)?,
            jit: Jit::parse(text("jit")?)?,
            encryption,
            heap_mib: u32::try_from(value["heap_mib"].as_u64().context("no heap_mib")?)?,
            yaml: texts(&value["yaml"]),
            jvm: texts(&value["jvm"]),
        })
    }
}

fn numbers(value: &Value) -> Vec<usize> {
    serde_json::from_value(value.clone()).unwrap_or_default()
}

fn texts(value: &Value) -> Vec<String> {
    let texts = value.as_array().into_iter().flatten();
    texts
        .filter_map(|text| text.as_str().map(str::to_owned))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn added_and_removed_nodes_are_saved() {
        let mut settings = Settings::new(Layout::SINGLE);
        settings.layout.add(2).unwrap();
        settings.layout.add(1).unwrap();
        settings.layout.remove(1);
        assert_eq!(Settings::from_json(&settings.to_json()).unwrap(), settings);
    }

    #[test]
    fn saved_cluster_settings_are_read_back_unchanged() {
        let mut settings = Settings::new(Layout::TWO_CENTERS);
        settings.encryption = Encryption::Offered;
        settings.sync = Sync::Periodic;
        settings.yaml = vec!["max_hint_window: 1m".to_owned()];
        assert_eq!(Settings::from_json(&settings.to_json()).unwrap(), settings);
    }
}
