//! Lists and configurations on disk, for starts while no server can be reached.
//!
//! Each service has a file with its instances as JSON. A file is replaced as a whole, so a reader never sees half of one. While
//! the folder contains a file `failover`, clients use the files and not what servers say, so operators can correct them.
//!
//! Each configuration has a file with its content, which only its owner can read.

use super::instance::{endpoints, hosts};
use super::service::Service;
use super::subscriptions::List;
use crate::service_info::HostInfo;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::SystemTime;
use tokio::fs;
use tokio::io::AsyncWriteExt;

/// The most files. The one that was written least recently makes room for a new one.
const FILES_MAX: usize = 1_000;
/// The longest file. A longer list is not stored.
const FILE_BYTES_MAX: usize = 16 << 20;
/// The longest name of a file, in bytes. Most file systems allow 255.
const NAME_BYTES_MAX: usize = 200;

const EXTENSION: &str = "json";
const CONFIG_EXTENSION: &str = "config";
const SWITCH: &str = "failover";

/// Numbers the writes of this process.
static WRITES: AtomicU64 = AtomicU64::new(0);

#[derive(Debug)]
pub(super) struct Disk {
    folder: PathBuf,
    namespace: String,
}

impl Disk {
    pub(super) fn new(folder: PathBuf, namespace: String) -> Self {
        Self { folder, namespace }
    }

    /// `None` if the name is too long for a file.
    fn file(&self, service: &Service, extension: &str) -> Option<PathBuf> {
        let name = format!("{}@@{service}", self.namespace);
        let name: String = form_urlencoded::byte_serialize(name.as_bytes()).collect();
        (name.len() <= NAME_BYTES_MAX).then(|| self.folder.join(format!("{name}.{extension}")))
    }

    /// Stores a list. An empty one does not replace another: when no server can be reached, it would help nobody.
    pub(super) async fn store(&self, service: &Service, list: &List) -> io::Result<()> {
        let Some(file) = self.file(service, EXTENSION).filter(|_| !list.is_empty()) else {
            return Ok(());
        };
        let json = serde_json::to_vec_pretty(&hosts(list))?;
        if json.len() > FILE_BYTES_MAX {
            return Ok(());
        }
        self.replace(&file, &json, &mut fs::OpenOptions::new()).await
    }

    /// Stores the content of a configuration, or removes its file.
    pub(super) async fn store_config(&self, name: &Service, content: Option<&str>) -> io::Result<()> {
        let stored = self.load_config(name).await;
        let Some(file) = self
            .file(name, CONFIG_EXTENSION)
            .filter(|_| stored.as_deref() != content)
        else {
            return Ok(());
        };
        let mut options = fs::OpenOptions::new();
        #[cfg(unix)]
        options.mode(0o600);
        match content {
            Some(content) => self.replace(&file, content.as_bytes(), &mut options).await,
            None => fs::remove_file(file).await,
        }
    }

    pub(super) async fn load_config(&self, name: &Service) -> Option<String> {
        let content = fs::read_to_string(self.file(name, CONFIG_EXTENSION)?).await.ok();
        // A power failure can leave an empty file, and no configuration is empty.
        content.filter(|content| !content.is_empty())
    }

    async fn replace(&self, file: &Path, bytes: &[u8], options: &mut fs::OpenOptions) -> io::Result<()> {
        fs::create_dir_all(&self.folder).await?;
        if !fs::try_exists(file).await? {
            self.make_room(file).await?;
        }
        // Several clients may share the folder, in this process and in others.
        let number = WRITES.fetch_add(1, Ordering::Relaxed);
        let new = file.with_extension(format!("{}-{number}.new", std::process::id()));
        let mut written = options.write(true).create(true).truncate(true).open(&new).await?;
        let outcome = written.write_all(bytes).await.and(written.flush().await);
        match outcome {
            Ok(()) => fs::rename(&new, file).await,
            Err(error) => fs::remove_file(&new).await.and(Err(error)),
        }
    }

    async fn make_room(&self, new: &Path) -> io::Result<()> {
        let mut files: Vec<(SystemTime, PathBuf)> = Vec::new();
        let mut entries = fs::read_dir(&self.folder).await?;
        while let Some(entry) = entries.next_entry().await? {
            if entry.path().extension() == new.extension() {
                files.push((entry.metadata().await?.modified()?, entry.path()));
            }
        }
        files.sort_unstable();
        for (_, file) in files.iter().take((files.len() + 1).saturating_sub(FILES_MAX)) {
            fs::remove_file(file).await?;
        }
        Ok(())
    }

    /// Returns the stored list. `None` if there is none that can be read.
    pub(super) async fn load(&self, service: &Service) -> Option<List> {
        let json = fs::read(self.file(service, EXTENSION)?).await.ok()?;
        match serde_json::from_slice::<Vec<HostInfo>>(&json) {
            Ok(hosts) => Some(endpoints(hosts)),
            Err(error) => {
                tracing::warn!(%service, %error, "cannot read the stored list");
                None
            }
        }
    }

    /// Whether the files replace what servers say.
    pub(super) async fn is_failed_over(&self) -> bool {
        fs::try_exists(self.folder.join(SWITCH)).await.unwrap_or(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_calls::Endpoint;

    fn list(ports: impl IntoIterator<Item = u16>) -> List {
        ports.into_iter().map(|port| Endpoint::new("10.0.0.1", port)).collect()
    }

    #[tokio::test]
    async fn a_list_is_read_as_it_was_stored_and_an_empty_one_does_not_replace_it() {
        let folder = tempfile::tempdir().unwrap();
        let disk = Disk::new(folder.path().join("new"), "public".to_owned());
        let service = Service::from("../G@@a/b");
        assert_eq!(disk.load(&service).await, None);
        disk.store(&service, &list([1, 2])).await.unwrap();
        disk.store(&service, &list([])).await.unwrap();
        assert_eq!(disk.load(&service).await, Some(list([1, 2])));
        assert_eq!(
            folder.path().read_dir().unwrap().count(),
            1,
            "all files are in the folder"
        );
        disk.store(&Service::new("x".repeat(500)), &list([1])).await.unwrap();
        let file = disk.file(&service, EXTENSION).unwrap();
        std::fs::write(file, "[{").unwrap();
        assert_eq!(disk.load(&service).await, None);
    }

    #[tokio::test]
    async fn the_number_of_files_is_limited() {
        let folder = tempfile::tempdir().unwrap();
        let disk = Disk::new(folder.path().to_owned(), "public".to_owned());
        for count in 0..FILES_MAX + 5 {
            std::fs::write(folder.path().join(format!("{count}.json")), "[]").unwrap();
        }
        disk.store(&Service::new("s"), &list([1])).await.unwrap();
        assert_eq!(folder.path().read_dir().unwrap().count(), FILES_MAX);
        assert_eq!(disk.load(&Service::new("s")).await, Some(list([1])));
    }
}
