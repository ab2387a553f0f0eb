//! Opens Unix sockets. Replaces a stale file, and keeps one that is in use.

use std::fs;
use std::io;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use rustix::io::Errno;
use socket2::{Domain, SockAddr, Socket, Type};
use tokio::net::UnixListener;

use super::BACKLOG;
use super::bind::{ListenAddress, ListenError};

/// A Unix socket of a listener, and its file mode.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnixSocket {
    /// Its path.
    pub path: PathBuf,
    /// Its mode, such as `0o660`. Connecting needs the permission to write.
    pub mode: u32,
}

/// The file of an open socket. Dropping it removes the file, unless another one has replaced it.
#[derive(Debug)]
pub(crate) struct SocketFile {
    path: PathBuf,
    identity: Option<(u64, u64)>,
}

impl SocketFile {
    fn new(path: &Path) -> Self {
        Self {
            path: path.to_owned(),
            identity: identity(path),
        }
    }
}

impl Drop for SocketFile {
    fn drop(&mut self) {
        if self.identity.is_some() && self.identity == identity(&self.path) {
            // If the file cannot be removed, the next start finds it stale.
            let _ = fs::remove_file(&self.path);
        }
    }
}

fn identity(path: &Path) -> Option<(u64, u64)> {
    let metadata = fs::symlink_metadata(path).ok()?;
    Some((metadata.dev(), metadata.ino()))
}

/// Opens the socket. Has to be called within a runtime.
pub(crate) fn bind(
    name: &str,
    socket: &UnixSocket,
) -> Result<(UnixListener, SocketFile), ListenError> {
    let failed = |source| ListenError::Failed {
        name: name.to_owned(),
        address: ListenAddress::Socket(socket.path.clone()),
        source,
    };
    match path_state(&socket.path).map_err(failed)? {
        PathState::Nothing => {}
        PathState::Stale => fs::remove_file(&socket.path).map_err(failed)?,
        PathState::InUse => {
            return Err(ListenError::InUse {
                name: name.to_owned(),
                address: ListenAddress::Socket(socket.path.clone()),
                owner: None,
            });
        }
        PathState::Another => {
            return Err(ListenError::NoSocket {
                name: name.to_owned(),
                path: socket.path.clone(),
            });
        }
    }
    open(socket).map_err(failed)
}

/// What is at the path of the socket.
enum PathState {
    Nothing,
    /// A socket without a listener: its process ended without cleaning up.
    Stale,
    InUse,
    /// A file that is no socket.
    Another,
}

fn path_state(path: &Path) -> io::Result<PathState> {
    let metadata = match fs::symlink_metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(PathState::Nothing),
        other => other?,
    };
    if !metadata.file_type().is_socket() {
        return Ok(PathState::Another);
    }
    // Without waiting: a socket whose queue is full is in use, too.
    let client = Socket::new(Domain::UNIX, Type::STREAM.nonblocking(), None)?;
    match client.connect(&SockAddr::unix(path)?) {
        Ok(()) => Ok(PathState::InUse),
        Err(error) if Errno::from_io_error(&error) == Some(Errno::AGAIN) => Ok(PathState::InUse),
        Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => Ok(PathState::Stale),
        Err(error) => Err(error),
    }
}

/// Sets the mode before it listens, so that no peer can connect under the wrong mode.
fn open(wanted: &UnixSocket) -> io::Result<(UnixListener, SocketFile)> {
    let socket = Socket::new(Domain::UNIX, Type::STREAM.nonblocking(), None)?;
    socket.bind(&SockAddr::unix(&wanted.path)?)?;
    let file = SocketFile::new(&wanted.path);
    fs::set_permissions(&wanted.path, fs::Permissions::from_mode(wanted.mode))?;
    socket.listen(BACKLOG)?;
    let listener = UnixListener::from_std(socket.into())?;
    Ok((listener, file))
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixStream;

    use super::*;

    fn at(folder: &tempfile::TempDir) -> UnixSocket {
        UnixSocket {
            path: folder.path().join("lmtp.sock"),
            mode: 0o640,
        }
    }

    #[tokio::test]
    async fn the_socket_has_its_mode_and_goes_with_its_listener() {
        let folder = tempfile::tempdir().unwrap();
        let socket = at(&folder);
        let (listener, file) = bind("lmtp", &socket).unwrap();
        let mode = fs::metadata(&socket.path).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o640);
        let (_client, accepted) = (UnixStream::connect(&socket.path), listener.accept().await);
        accepted.unwrap();
        drop((listener, file));
        assert!(!socket.path.exists());
    }

    #[tokio::test]
    async fn a_stale_socket_is_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let socket = at(&folder);
        // The socket never listens: a process that another test starts could keep it open until
        // exec.
        let stale = Socket::new(Domain::UNIX, Type::STREAM, None).unwrap();
        stale.bind(&SockAddr::unix(&socket.path).unwrap()).unwrap();
        drop(stale);
        assert!(socket.path.exists(), "the file stays behind");
        let (listener, _file) = bind("lmtp", &socket).unwrap();
        let _client = UnixStream::connect(&socket.path).unwrap();
        listener.accept().await.unwrap();
    }

    #[tokio::test]
    async fn a_socket_in_use_is_kept() {
        let folder = tempfile::tempdir().unwrap();
        let socket = at(&folder);
        let (_listener, _file) = bind("lmtp", &socket).unwrap();
        let error = bind("other", &socket).unwrap_err();
        assert!(matches!(error, ListenError::InUse { .. }), "{error}");
        assert!(error.to_string().contains("lmtp.sock"), "{error}");
        UnixStream::connect(&socket.path).unwrap();
    }

    #[tokio::test]
    async fn a_file_that_is_no_socket_is_not_removed() {
        let folder = tempfile::tempdir().unwrap();
        let socket = at(&folder);
        fs::write(&socket.path, "precious").unwrap();
        let error = bind("lmtp", &socket).unwrap_err();
        assert!(matches!(error, ListenError::NoSocket { .. }), "{error}");
        assert_eq!(fs::read(&socket.path).unwrap(), b"precious");
    }

    #[tokio::test]
    async fn a_later_socket_at_the_same_path_is_not_removed() {
        let folder = tempfile::tempdir().unwrap();
        let socket = at(&folder);
        let (listener, file) = bind("lmtp", &socket).unwrap();
        fs::rename(&socket.path, folder.path().join("moved")).unwrap();
        let (_next, _file) = bind("lmtp", &socket).unwrap();
        drop((listener, file));
        assert!(socket.path.exists());
    }

    #[tokio::test]
    async fn the_error_for_a_missing_folder_names_the_path() {
        let folder = tempfile::tempdir().unwrap();
        let socket = UnixSocket {
            path: folder.path().join("none/lmtp.sock"),
            mode: 0o600,
        };
        let error = bind("lmtp", &socket).unwrap_err();
        assert!(error.to_string().contains("none/lmtp.sock"), "{error}");
    }
}
