//! Builds the image, and runs programs in its files as a container engine would.

use std::fs;
use std::path::Path;

use cassmail_testbed::ProgramResult;
use serde_json::Value;

use crate::machine::{DebianMachine, package};

/// buildah needs no runtime with `chroot`. Its default folder is on an overlay here, where it could
/// not create its own.
const BUILDAH: &str = r#"export BUILDAH_ISOLATION=chroot
    buildah() { command buildah --root /run/images "$@"; }"#;

/// Gives the minimal Debian of `cargo xtask setup` the name that the Containerfile asks for.
const IMPORT_BASE: &str = "base=$(buildah from scratch)
    folder=$(buildah mount $base)
    cp -a /var/lib/base-image/. $folder
    buildah commit --rm $base debian:12-slim";

/// Prints the folder with the files of the image, then its description.
const UNPACK: &str = "buildah mount $(buildah from --pull-never cassmail)
    buildah inspect --type image cassmail";

/// Waits until the server listens on its last port, and fails with its log if it ends.
const UNTIL_STARTED: &str = "
    for try in $(seq 1200); do
        ss --listening --tcp --numeric --no-header | grep -q ':995 ' \
            && grep -q service.started /run/container.log && exit
        [ -e /run/container.status ] && break
        sleep 0.1
    done
    cat /run/container.log; exit 1";

/// Sends SIGTERM to the first process of the container, and prints its exit code and its log.
const STOP: &str = "parent=$(cat /run/container.parent)
    kill $(cat /proc/$parent/task/$parent/children)
    for try in $(seq 900); do
        [ -s /run/container.status ] && break
        sleep 0.1
    done
    cat /run/container.status /run/container.log";

/// The built image on a machine.
pub(super) struct Image<'m> {
    pub(super) machine: &'m DebianMachine,
    /// The folder with its files.
    root: String,
    /// Its user, environment, command and volumes, as in the OCI image specification.
    config: Value,
}

impl<'m> Image<'m> {
    /// Builds it with the package of the program under test.
    pub(super) fn build(machine: &'m DebianMachine) -> Self {
        let file = Path::new("../../deploy/Containerfile").canonicalize();
        let with_buildah = |lines: &str| machine.typed(&format!("{BUILDAH}\n{lines}"));
        with_buildah(IMPORT_BASE);
        with_buildah(&format!(
            "buildah build --pull-never --file {} --tag cassmail {}",
            file.expect("the sources").display(),
            package().parent().expect("a folder").display()
        ));
        let printed = with_buildah(UNPACK);
        let (root, description) = printed.split_once('\n').expect("two parts");
        let description: Value = serde_json::from_str(description).expect("JSON");
        Self {
            machine,
            root: root.to_owned(),
            config: description["OCIv1"]["config"].clone(),
        }
    }

    /// A container with the user and the command of the image, and without volumes.
    pub(super) fn container(&self) -> Container<'_> {
        Container {
            image: self,
            user: self.config["User"].as_str().expect("a user").to_owned(),
            arguments: words(&self.config["Cmd"]),
            mounts: Vec::new(),
        }
    }

    /// The one volume of the image. Like a new volume of an engine, it is a copy of that folder.
    pub(super) fn new_volume(&self) -> Mount {
        let volumes = self.config["Volumes"].as_object().expect("volumes");
        assert_eq!(volumes.len(), 1);
        let path = volumes.keys().next().expect("one volume");
        let copy = format!("cp -a {}{path} /run/volume", self.root);
        self.machine.typed(&copy);
        Mount::new("/run/volume", path, false)
    }
}

/// A list of texts as words for a shell.
pub(super) fn words(list: &Value) -> String {
    let list = list.as_array().expect("a list").iter();
    let quoted = list.map(|word| format!("'{}'", word.as_str().expect("a text")));
    quoted.collect::<Vec<_>>().join(" ")
}

/// A folder of the machine in a container.
pub(super) struct Mount {
    source: String,
    target: String,
    is_read_only: bool,
}

impl Mount {
    pub(super) fn new(source: &str, target: &str, is_read_only: bool) -> Self {
        Self {
            source: source.to_owned(),
            target: target.to_owned(),
            is_read_only,
        }
    }

    /// The lines of a shell that mount it below `root`.
    fn lines(&self, root: &str) -> String {
        let Self { source, target, .. } = self;
        let mode = if self.is_read_only { "ro" } else { "rw" };
        format!("mkdir -p {root}{target}\nmount --bind -o {mode} {source} {root}{target}\n")
    }
}

/// What is needed to run the image. Each program in it is process 1, has no capabilities, sees the
/// files of the image read-only, and shares the network of the machine.
pub(super) struct Container<'i> {
    image: &'i Image<'i>,
    /// The numbers of user and group, with a colon between.
    pub(super) user: String,
    /// The words after the entry point.
    pub(super) arguments: String,
    pub(super) mounts: Vec<Mount>,
}

impl Container<'_> {
    pub(super) fn machine(&self) -> &DebianMachine {
        self.image.machine
    }

    /// The start of a command line that runs the following words in the container.
    fn prefix(&self) -> String {
        let Image { root, config, .. } = self.image;
        let mounts: String = self.mounts.iter().map(|mount| mount.lines(root)).collect();
        let (user, group) = self.user.split_once(':').expect("user and group");
        let script = format!(
            "mount --bind {root} {root}
            {mounts}
            mount -t proc proc {root}/proc
            mount --rbind /dev {root}/dev
            mount -o remount,bind,ro {root}
            exec env -i PATH=$PATH {} chroot {root} setpriv --reuid {user} --regid {group} \
                --clear-groups --bounding-set -all --no-new-privs \"$@\"",
            words(&config["Env"])
        );
        fs::write(self.machine().file("/run/container.sh"), script).expect("free disk space");
        "unshare --mount --pid --fork sh -eu /run/container.sh".to_owned()
    }

    fn main_command(&self) -> String {
        let entry_point = words(&self.image.config["Entrypoint"]);
        format!("{entry_point} {}", self.arguments)
    }

    /// Runs a command with the user and the files of the container.
    pub(super) fn run(&self, command: &str) -> ProgramResult {
        self.machine().run(&format!("{} {command}", self.prefix()))
    }

    /// Runs the command of the container, which ends by itself.
    pub(super) fn run_to_end(&self) -> ProgramResult {
        self.run(&self.main_command())
    }

    /// Runs lines that have to succeed, in which `cassmail` is that of the container.
    #[track_caller]
    pub(super) fn administer(&self, lines: &str) {
        let function = format!("cassmail() {{ {} cassmail \"$@\"; }}", self.prefix());
        self.machine().typed(&format!("{function}\n{lines}"));
    }

    /// Starts the command of the container, and waits until it serves.
    pub(super) fn start(&self) {
        let script = format!(
            "{} {} &
            echo $! > /run/container.parent
            wait $!
            echo $? > /run/container.status",
            self.prefix(),
            self.main_command()
        );
        fs::write(self.machine().file("/run/start.sh"), script).expect("free disk space");
        self.machine().typed(&format!(
            "rm -f /run/container.status /run/container.log
            setsid sh /run/start.sh > /run/container.log 2>&1 &{UNTIL_STARTED}"
        ));
    }

    /// Stops it as an engine does. It has to end in order, and to have logged no error.
    pub(super) fn stop(&self) {
        let printed = self.machine().typed(STOP);
        assert!(printed.starts_with("0\n"), "{printed}");
        assert!(!printed.contains("ERROR"), "{printed}");
    }
}
