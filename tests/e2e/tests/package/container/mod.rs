//! The image of `deploy/Containerfile`, and the manifests in `deploy/kubernetes`.
//!
//! There is neither a container engine nor Kubernetes here. buildah builds the image, `image.rs`
//! runs programs in its files, and `manifests.rs` does for a pod what the kubelet would do.

mod image;
mod manifests;

use std::fs;
use std::time::Duration;

use cassmail_skip::skip;
use cassmail_testbed::{installed, run, settings, write_certificate};

use crate::machine::DebianMachine;
use image::{Container, Image, Mount};
use manifests::Manifests;

const HOSTNAME: &str = "mail.clinic.example";

/// Creates an account; `cassmail` is a function of the shell that runs it in a container.
const CREATE_ACCOUNT: &str = "cassmail domain add clinic.example
    echo 'three blue trams' | cassmail account add ann@clinic.example --password-stdin";

const SEND: &str = r"printf 'Subject: hello\r\n\r\nIt works.\r\n' | curl -sS smtp://127.0.0.1:25 \
    --mail-from ben@far.example --mail-rcpt ann@clinic.example --upload-file -";

const FETCH: &str =
    "curl -sS --insecure --user 'ann@clinic.example:three blue trams' pop3s://127.0.0.1:995/1";

/// The manifests of the first data center of a cluster.
const CASSANDRA_FILES: [&str; 4] = [
    "service.yaml",
    "cassandra.yaml",
    "cassandra-init.yaml",
    "cassandra-scrub.yaml",
];

/// The addresses of Cassandra in the test; no other test uses them.
const NET: &str = "240";

/// Time limit for downloading Cassandra.
const INSTALL_TIMEOUT: Duration = Duration::from_mins(15);

/// Receives a message in one container, and fetches it from the next one.
fn assert_mail_outlives(container: &Container, probe: impl Fn()) {
    container.start();
    probe();
    container.administer(CREATE_ACCOUNT);
    container.machine().typed(SEND);
    container.stop();
    container.start();
    let message = container.machine().typed(FETCH);
    assert!(message.ends_with("\r\n\r\nIt works.\r\n"), "{message}");
    container.stop();
}

#[test]
fn the_image_keeps_mail_in_its_volume_without_root_and_with_read_only_files() {
    let Some(machine) = DebianMachine::with_program("buildah") else {
        return;
    };
    let image = Image::build(&machine);
    let folder = machine.file("/run/configuration");
    fs::create_dir(&folder).unwrap();
    write_certificate(&[HOSTNAME], &folder.join("chain"), &folder.join("key"));
    let text = format!("hostname = '{HOSTNAME}'\n[tls]\ncertificate = 'chain'\nkey = 'key'\n");
    fs::write(folder.join("cassmail.toml"), text).unwrap();
    machine.typed(
        "chown 10001 /run/configuration/key
        sysctl net.ipv4.ip_unprivileged_port_start=25",
    );
    let mut container = image.container();
    container.mounts = vec![
        Mount::new("/run/configuration", "/etc/cassmail", true),
        image.new_volume(),
    ];
    let probe = || {
        let written = container.run("sh -c 'id -u; touch /tmp/file'");
        assert_eq!(written.stdout, b"10001\n");
        assert!(written.stderr.contains("Read-only"), "{}", written.stderr);
    };
    assert_mail_outlives(&container, probe);
}

#[test]
fn the_manifests_follow_the_schemas_of_kubernetes() {
    if manifests::can_be_read() {
        manifests::validate();
    }
}

#[test]
fn the_service_and_the_budget_select_the_servers_and_not_the_jobs() {
    if !manifests::can_be_read() {
        return;
    }
    let embedded = Manifests::read(&["service.yaml", "embedded.yaml"]);
    let cassandra = Manifests::read(&CASSANDRA_FILES);
    let service = &embedded.object("Service")["spec"]["selector"];
    assert!(embedded.selects(service, "StatefulSet"));
    let budget = &cassandra.object("PodDisruptionBudget")["spec"]["selector"]["matchLabels"];
    for selector in [service, budget] {
        assert!(cassandra.selects(selector, "Deployment"));
        assert!(!cassandra.selects(selector, "Job"));
        assert!(!cassandra.selects(selector, "CronJob"));
    }
}

#[test]
fn the_pod_of_a_scrub_is_that_of_init_but_starts_only_next_to_a_server() {
    if !manifests::can_be_read() {
        return;
    }
    let manifests = Manifests::read(&CASSANDRA_FILES);

    let affinity = &manifests.pod("CronJob")["affinity"];
    let term = &affinity["podAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"][0];
    let neighbor = &term["labelSelector"]["matchLabels"];
    assert!(manifests.selects(neighbor, "Deployment"));
    assert!(!manifests.selects(neighbor, "Job"));
    // The scheduler lets a pod start alone if it fits its own affinity.
    assert!(!manifests.selects(neighbor, "CronJob"));

    let mut expected = manifests.pod("Job").clone();
    expected["affinity"] = affinity.clone();
    expected["containers"][0]["args"] = serde_json::json!(["scrub"]);
    assert_eq!(*manifests.pod("CronJob"), expected);
}

/// A machine that can build the image and read the manifests.
fn machine_for_pods() -> Option<DebianMachine> {
    DebianMachine::with_program("buildah").filter(|_| manifests::can_be_read())
}

#[test]
fn the_pod_with_the_embedded_store_passes_its_probes_and_keeps_mail() {
    let Some(machine) = machine_for_pods() else {
        return;
    };
    let image = Image::build(&machine);
    let manifests = Manifests::read(&["service.yaml", "embedded.yaml"]);
    let pod = manifests.create_pod(&image, "StatefulSet");
    assert_mail_outlives(&pod, || manifests.probe(&machine, "StatefulSet"));
}

#[test]
fn on_cassandra_the_job_creates_the_tables_a_pod_keeps_mail_and_the_cron_job_scrubs() {
    if !installed("java") || !installed("mvn") {
        return skip("Java or Maven is not installed");
    }
    let Some(machine) = machine_for_pods() else {
        return;
    };
    let image = Image::build(&machine);
    let manifests = Manifests::read(&CASSANDRA_FILES);
    let pod = manifests.create_pod(&image, "Deployment");
    let job = manifests.create_pod(&image, "Job");
    let scrub = manifests.create_pod(&image, "CronJob");
    pod.administer("cassmail config check");

    let mut install = std::process::Command::new(settings::lab());
    run(install.args(["cassandra", "install"]), b"", INSTALL_TIMEOUT).assert_success();
    let lab = format!("{} cassandra", settings::lab().display());
    machine.typed(&format!(
        "{lab} wipe --net {NET}
        {lab} start 1x1 --net {NET}
        sed -i -e 's/^contact_points.*/contact_points = [\"127.0.{NET}.1:9042\"]/' \
            -e 's/^replication.*/replication = {{ dc1 = 1 }}/' /run/pods/*/*/cassmail.toml"
    ));
    job.run_to_end().assert_success();
    assert_mail_outlives(&pod, || manifests.probe(&machine, "Deployment"));
    scrub.run_to_end().assert_success();
    machine.typed(&format!("{lab} wipe --net {NET}"));
}
