//! Reads the manifests, and prepares and probes their pods as the kubelet would.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use cassmail_skip::skip;
use cassmail_testbed::{run, write_certificate};
use serde_json::Value;

use super::HOSTNAME;
use super::image::{Container, Image, Mount, words};
use crate::machine::DebianMachine;

const FOLDER: &str = "../../deploy/kubernetes";

/// The packages of Python that `cargo xtask setup` installs.
const PACKAGES: &str = "../../target/python";

const PYTHON_TIMEOUT: Duration = Duration::from_mins(5);

/// Prints all objects of the files in its arguments as one JSON list.
const TO_JSON: &str = "import json, sys, yaml
print(json.dumps([each for name in sys.argv[1:] for each in yaml.safe_load_all(open(name))]))";

/// Whether the packages of Python are installed.
pub(super) fn can_be_read() -> bool {
    let is_installed = Path::new(PACKAGES).join("kubernetes_validate").is_dir();
    if !is_installed {
        skip("kubernetes-validate is not installed");
    }
    is_installed
}

/// Runs Python in the folder of the manifests; returns what it prints.
fn python(words: &[&str], files: &[&str]) -> String {
    let packages = Path::new(PACKAGES).canonicalize().expect("the packages");
    let mut python = Command::new("python3");
    python.env("PYTHONPATH", packages).current_dir(FOLDER);
    let ended = run(python.args(words).args(files), b"", PYTHON_TIMEOUT).assert_success();
    String::from_utf8(ended.stdout).expect("text")
}

/// Checks all manifests against the schemas; an unknown field is an error.
pub(super) fn validate() {
    let files = fs::read_dir(FOLDER).expect("the sources");
    let files = files.map(|file| file.unwrap().file_name().into_string().unwrap());
    let files: Vec<String> = files.collect();
    let files: Vec<&str> = files.iter().map(String::as_str).collect();
    let printed = python(&["-m", "kubernetes_validate", "--strict"], &files);
    // An object of an unknown kind is only a warning.
    let validated = printed.matches(" passed for ").count();
    assert_eq!(validated, Manifests::read(&files).0.len(), "{printed}");
}

/// The objects of files that are applied together.
pub(super) struct Manifests(Vec<Value>);

impl Manifests {
    pub(super) fn read(files: &[&str]) -> Self {
        Self(serde_json::from_str(&python(&["-c", TO_JSON], files)).expect("JSON"))
    }

    /// The object of this kind.
    pub(super) fn object(&self, kind: &str) -> &Value {
        let found = self.0.iter().find(|object| object["kind"] == kind);
        found.unwrap_or_else(|| panic!("no {kind}"))
    }

    /// Whether the pods of the object of this kind have all labels of a selector.
    pub(super) fn selects(&self, selector: &Value, kind: &str) -> bool {
        let labels = &self.pod_template(kind)["metadata"]["labels"];
        let mut wanted = selector.as_object().expect("labels").iter();
        wanted.all(|(name, value)| labels[name] == *value)
    }

    /// The specification of the pods of the object of this kind.
    pub(super) fn pod(&self, kind: &str) -> &Value {
        &self.pod_template(kind)["spec"]
    }

    fn pod_template(&self, kind: &str) -> &Value {
        let spec = &self.object(kind)["spec"];
        match kind {
            "CronJob" => &spec["jobTemplate"]["spec"]["template"],
            _ => &spec["template"],
        }
    }

    /// Creates the volumes of a pod and sets its kernel parameters; returns its container.
    pub(super) fn create_pod<'i>(&self, image: &'i Image, kind: &str) -> Container<'i> {
        let pod = self.pod(kind);
        let (security, wanted) = (&pod["securityContext"], &pod["containers"][0]);
        for sysctl in list(&security["sysctls"]) {
            let (name, value) = (text(&sysctl["name"]), text(&sysctl["value"]));
            image.machine.typed(&format!("sysctl {name}={value}"));
        }
        let mut container = image.container();
        container.user = format!("{}:{}", security["runAsUser"], security["runAsGroup"]);
        if wanted["args"].is_array() {
            container.arguments = words(&wanted["args"]);
        }
        for mount in list(&wanted["volumeMounts"]) {
            let folder = self.create_volume(image.machine, kind, &mount["name"]);
            let mount = Mount::new(
                &folder,
                text(&mount["mountPath"]),
                mount["readOnly"] == true,
            );
            container.mounts.push(mount);
        }
        container
    }

    /// Creates a volume, which belongs to root and to the `fsGroup` of its pod; returns its folder.
    fn create_volume(&self, machine: &DebianMachine, kind: &str, name: &Value) -> String {
        let path = format!("/run/pods/{kind}/{}", text(name));
        let folder = machine.file(&path);
        fs::create_dir_all(&folder).expect("a temporary folder");
        let volume = self.volume(kind, name);
        if volume["configMap"].is_object() {
            self.write_config_map(&volume["configMap"]["name"], &folder);
        }
        if volume["secret"].is_object() {
            write_secret(text(&volume["secret"]["secretName"]), &folder);
            let mode = volume["secret"]["defaultMode"].as_u64().unwrap_or(0o644);
            machine.typed(&format!("chmod {mode:o} {path}/*"));
        }
        let group = &self.pod(kind)["securityContext"]["fsGroup"];
        machine.typed(&format!("chgrp -R {group} {path}; chmod 2775 {path}"));
        path
    }

    /// A volume of a pod, or the claim with this name.
    fn volume(&self, kind: &str, name: &Value) -> &Value {
        let claims = &self.object(kind)["spec"]["volumeClaimTemplates"];
        let mut all = list(&self.pod(kind)["volumes"]).chain(list(claims));
        let found = all.find(|each| each["name"] == *name || each["metadata"]["name"] == *name);
        found.unwrap_or_else(|| panic!("no volume {name}"))
    }

    fn write_config_map(&self, name: &Value, folder: &Path) {
        let map = self.object("ConfigMap");
        assert_eq!(map["metadata"]["name"], *name);
        for (file, content) in map["data"].as_object().expect("files") {
            fs::write(folder.join(file), text(content)).expect("free disk space");
        }
    }

    /// Checks that a running pod passes its probes, and listens on each port of the service.
    pub(super) fn probe(&self, machine: &DebianMachine, kind: &str) {
        let container = &self.pod(kind)["containers"][0];
        let port = |name: &Value| {
            let found = list(&container["ports"]).find(|port| port["name"] == *name);
            found.unwrap_or_else(|| panic!("no port {name}"))["containerPort"].clone()
        };
        // The kubelet and the service use the address of the pod, not the loopback.
        machine.typed("ip address replace 192.0.2.1 dev lo");
        for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
            let request = &container[probe]["httpGet"];
            let (port, path) = (port(&request["port"]), text(&request["path"]));
            machine.typed(&format!("curl -sS --fail 'http://192.0.2.1:{port}{path}'"));
        }
        for served in list(&self.object("Service")["spec"]["ports"]) {
            let port = port(&served["targetPort"]);
            assert_eq!(port, served["port"]);
            machine.typed(&format!("bash -c ': < /dev/tcp/192.0.2.1/{port}'"));
        }
    }
}

/// Writes the files of a secret that the manual tells its readers to create.
fn write_secret(name: &str, folder: &Path) {
    let manual = fs::read_to_string("../../docs/manual/containers.md").expect("a page");
    if manual.contains(&format!("create secret tls {name} ")) {
        return write_certificate(
            &[HOSTNAME],
            &folder.join("tls.crt"),
            &folder.join("tls.key"),
        );
    }
    assert!(manual.contains(&format!("create secret generic {name} ")));
    let words = manual.split_whitespace();
    for file in words.filter_map(|word| word.strip_prefix("--from-file=")) {
        let secret = match file {
            "cassandra-password" => "cassmail",
            _ => "a secret of more than sixteen characters\n",
        };
        fs::write(folder.join(file), secret).expect("free disk space");
    }
}

/// The items of a list; none if it is missing.
fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().expect("a text")
}
