//! Which member and which cluster a data folder belongs to.
//!
//! The file `identity` beside the log holds the id of the member and a random marker of the folder. A member that
//! starts with the folder of another member, or without its log, could vote twice in one term.

use crate::disk::{Disk, replace_file};
use crate::random_id::random_id;
use parking_lot::Mutex;
use std::io;
use std::path::Path;

const FILE: &str = "identity";
/// An empty file.
const GROWN_FILE: &str = "grown";
const MAGIC: &[u8; 8] = b"MUSTERID";
/// The version of a folder below feature level 3. From then on the version is the level, because the releases before that
/// level refuse every other version. The layout is the same.
const VERSION: u8 = 1;
/// Added to the version while files can be encrypted. Releases that would take those for damage refuse such a folder.
const ENCRYPTED: u8 = 0x80;
/// The lowest version of a file with the id of a cluster. Earlier releases would drop the id.
const NAMED_VERSION: u8 = 5;
/// Magic, version, member, marker, flags, crc. With the flag [`NAMED`], the id of the cluster and its crc follow.
const LENGTH: usize = 8 + 1 + 8 + 8 + 1 + 4;
const REJOINING: u8 = 1;
const LOST_LOG: u8 = 2;
const DISCARDS_LOG: u8 = 4;
const INCOMPLETE: u8 = 8;
const NAMED: u8 = 16;
const STRICT: u8 = 32;
const REMOVED: u8 = 64;

/// Held while a file is replaced: one task changes its flags, and another one its version.
static WRITING: Mutex<()> = Mutex::new(());

/// The content of the file `identity`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Identity {
    pub member: u64,
    /// A random number, chosen when the folder was created.
    pub marker: u64,
    /// The folder was empty although the group knows this member. The member has lost its votes and its log, so it
    /// takes part only after the leader has removed it and added it again.
    pub rejoining: bool,
    /// The log was set aside, because it was damaged, or because this member had left the group. The group exists, so this
    /// member must not help to start another one.
    pub lost_log: bool,
    /// The log is being set aside, or will be at the next start. What is left of it must not be used.
    pub discards_log: bool,
    /// An operator adds this member to a group that exists already, and the member has not got all data yet.
    pub incomplete: bool,
    /// The cluster has said that this folder belongs to no member any more.
    pub is_removed: bool,
    /// The id of the cluster, from feature level 5 on.
    pub cluster: Option<u64>,
    /// All members are known to have that id.
    pub is_strict: bool,
}

/// Why a data folder cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    #[error(
        "the data folder belongs to member {found}, not to member {asked}: start with --id {found}, or use another folder. If \
         the folder is left from a trial, such as a start with the default settings, move it aside"
    )]
    OtherMember { found: u64, asked: u64 },
    #[error("the data folder holds the identity of member {member}, but not its log")]
    LogMissing { member: u64 },
    #[error(
        "the data folder holds a log, but not the file {FILE} that names its member: restore it, or empty the folder"
    )]
    IdentityMissing,
    #[error("the file {FILE} in the data folder is damaged: restore it, or empty the folder")]
    Damaged,
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl Identity {
    /// Whether this member gets its data from the others, and may not have all of it yet.
    pub fn gets_data(&self) -> bool {
        self.rejoining || self.lost_log || self.incomplete
    }

    /// Reads the identity of `folder`; `None` if it has none.
    ///
    /// # Errors
    /// [`IdentityError::Damaged`] and disk errors.
    pub fn load(disk: &dyn Disk, folder: &Path) -> Result<Option<Self>, IdentityError> {
        Ok(Self::read(disk, folder)?.map(|(identity, _)| identity))
    }

    /// Returns the feature level that a binary must know to use `folder`.
    ///
    /// # Errors
    /// As [`Identity::load`].
    pub fn required_level(disk: &dyn Disk, folder: &Path) -> Result<u32, IdentityError> {
        Ok(Self::read(disk, folder)?
            .map_or(VERSION, |(_, version)| version & !ENCRYPTED)
            .into())
    }

    /// Makes binaries that do not know feature `level` refuse `folder`.
    ///
    /// # Errors
    /// The folder has no valid identity, or the disk fails.
    pub fn require_level(disk: &dyn Disk, folder: &Path, level: u32) -> io::Result<()> {
        let _writing = WRITING.lock();
        let level = u8::try_from(level).map_err(io::Error::other)?;
        match Self::read(disk, folder).map_err(io::Error::other)? {
            Some((identity, version)) if version & !ENCRYPTED < level => {
                identity.write(disk, folder, level | (version & ENCRYPTED))
            }
            Some(_) => Ok(()),
            None => Err(io::Error::other(IdentityError::IdentityMissing)),
        }
    }

    /// Marks whether `folder` can have encrypted files. A new identity gets the mark when it is stored.
    pub(crate) fn set_encrypted(disk: &dyn Disk, folder: &Path, is_encrypted: bool) -> io::Result<()> {
        let _writing = WRITING.lock();
        match Self::read(disk, folder).map_err(io::Error::other)? {
            Some((identity, version)) if (version & ENCRYPTED != 0) != is_encrypted => {
                identity.write(disk, folder, version ^ ENCRYPTED)
            }
            _ => Ok(()),
        }
    }

    /// Returns the identity with the version of its file.
    fn read(disk: &dyn Disk, folder: &Path) -> Result<Option<(Self, u8)>, IdentityError> {
        if !disk.list(folder)?.iter().any(|name| name == FILE) {
            return Ok(None);
        }
        let file = disk.open(&folder.join(FILE))?;
        // Returns the bytes before a crc.
        let read = |offset: usize, length: usize| {
            let mut bytes = vec![0; length];
            match file.read_at(offset as u64, &mut bytes) {
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Err(IdentityError::Damaged),
                other => other?,
            }
            let crc = bytes.split_off(length - 4);
            let is_whole = crc == crc32fast::hash(&bytes).to_le_bytes();
            is_whole.then_some(bytes).ok_or(IdentityError::Damaged)
        };
        let mut body = read(0, LENGTH)?;
        if &body[..8] != MAGIC || body[8] < VERSION {
            return Err(IdentityError::Damaged);
        }
        let is_named = body[25] & NAMED != 0;
        if is_named {
            body.extend(read(LENGTH, 8 + 4)?);
        }
        let number = |from: usize| u64::from_le_bytes(body[from..from + 8].try_into().expect("eight bytes"));
        let identity = Self {
            member: number(9),
            marker: number(17),
            rejoining: body[25] & REJOINING != 0,
            lost_log: body[25] & LOST_LOG != 0,
            discards_log: body[25] & DISCARDS_LOG != 0,
            incomplete: body[25] & INCOMPLETE != 0,
            is_removed: body[25] & REMOVED != 0,
            cluster: is_named.then(|| number(26)),
            is_strict: body[25] & STRICT != 0,
        };
        Ok(Some((identity, body[8])))
    }

    /// Writes this identity to `folder`. After a crash the folder holds the old identity or the new one.
    ///
    /// # Errors
    /// Disk errors.
    pub fn store(&self, disk: &dyn Disk, folder: &Path) -> io::Result<()> {
        let _writing = WRITING.lock();
        let version = match Self::read(disk, folder) {
            Ok(Some((_, version))) => version,
            Err(IdentityError::Io(error)) => return Err(error),
            // The member requires its level again when it starts.
            Ok(None) | Err(_) => VERSION | disk.keys().current().map_or(0, |_| ENCRYPTED),
        };
        self.write(disk, folder, version)
    }

    /// Records that the only voter is about to add another one. A log that loses its end would not show that any more.
    ///
    /// # Errors
    /// Disk errors.
    pub fn note_growth(disk: &dyn Disk, folder: &Path) -> io::Result<()> {
        let _writing = WRITING.lock();
        replace_file(disk, folder, GROWN_FILE, &[]).map(drop)
    }

    /// Whether [`Identity::note_growth`] was ever called for `folder`.
    ///
    /// # Errors
    /// Disk errors.
    pub fn has_grown(disk: &dyn Disk, folder: &Path) -> io::Result<bool> {
        Ok(disk.list(folder)?.iter().any(|name| name == GROWN_FILE))
    }

    fn write(&self, disk: &dyn Disk, folder: &Path, version: u8) -> io::Result<()> {
        let mut bytes = Vec::with_capacity(LENGTH);
        bytes.extend_from_slice(MAGIC);
        bytes.push(version.max(self.cluster.map_or(0, |_| NAMED_VERSION | (version & ENCRYPTED))));
        bytes.extend_from_slice(&self.member.to_le_bytes());
        bytes.extend_from_slice(&self.marker.to_le_bytes());
        let flag = |is_set, flag| if is_set { flag } else { 0 };
        bytes.push(
            flag(self.rejoining, REJOINING)
                | flag(self.lost_log, LOST_LOG)
                | flag(self.discards_log, DISCARDS_LOG)
                | flag(self.incomplete, INCOMPLETE)
                | flag(self.is_removed, REMOVED)
                | flag(self.cluster.is_some(), NAMED)
                | flag(self.is_strict, STRICT),
        );
        bytes.extend_from_slice(&crc32fast::hash(&bytes).to_le_bytes());
        if let Some(id) = self.cluster.map(u64::to_le_bytes) {
            bytes.extend(id.into_iter().chain(crc32fast::hash(&id).to_le_bytes()));
        }
        replace_file(disk, folder, FILE, &bytes).map(drop)
    }

    /// Checks that the folder belongs to `member`. If it belongs to nobody, stores a new identity. Returns the
    /// identity.
    ///
    /// `found` is the result of [`Identity::load`]. `log_is_pristine` says that the log has never held an entry or a
    /// vote. The log is created before the identity, so a crash between the two leaves a pristine log without an
    /// identity.
    pub fn claim(
        disk: &dyn Disk,
        folder: &Path,
        member: u64,
        found: Option<Self>,
        log_is_pristine: bool,
    ) -> Result<Self, IdentityError> {
        match found {
            Some(found) if found.member != member => Err(IdentityError::OtherMember {
                found: found.member,
                asked: member,
            }),
            Some(found) => Ok(found),
            None if !log_is_pristine => Err(IdentityError::IdentityMissing),
            None => {
                let new = Self {
                    member,
                    marker: random_id(),
                    rejoining: false,
                    lost_log: false,
                    discards_log: false,
                    incomplete: false,
                    is_removed: false,
                    cluster: None,
                    is_strict: false,
                };
                new.store(disk, folder)?;
                Ok(new)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::FaultyDisk;

    fn folder() -> (FaultyDisk, &'static Path) {
        (FaultyDisk::new(1), Path::new("/data"))
    }

    #[test]
    fn a_claimed_folder_belongs_to_its_member() {
        let (disk, folder) = folder();
        let claimed = Identity::claim(&disk, folder, 7, None, true).unwrap();
        assert_eq!(Identity::load(&disk, folder).unwrap(), Some(claimed));
        let again = Identity::claim(&disk, folder, 7, Some(claimed), false).unwrap();
        assert_eq!(again, claimed);
    }

    #[test]
    fn each_flag_is_stored() {
        let (disk, folder) = folder();
        let mut identity = Identity::claim(&disk, folder, 7, None, true).unwrap();
        for set in 1..32 {
            identity.rejoining = set & 1 != 0;
            identity.lost_log = set & 2 != 0;
            identity.discards_log = set & 4 != 0;
            identity.incomplete = set & 8 != 0;
            identity.is_removed = set & 16 != 0;
            identity.store(&disk, folder).unwrap();
            assert_eq!(Identity::load(&disk, folder).unwrap(), Some(identity));
        }
    }

    #[test]
    fn a_required_level_is_the_version_of_the_file_and_never_falls() {
        let (disk, folder) = folder();
        let mut identity = Identity::claim(&disk, folder, 7, None, true).unwrap();
        assert_eq!(Identity::required_level(&disk, folder).unwrap(), 1);
        Identity::require_level(&disk, folder, 4).unwrap();
        Identity::require_level(&disk, folder, 3).unwrap();
        identity.rejoining = true;
        identity.store(&disk, folder).unwrap();
        assert_eq!(Identity::load(&disk, folder).unwrap(), Some(identity));
        let mut version = [0];
        disk.open(&folder.join(FILE)).unwrap().read_at(8, &mut version).unwrap();
        assert_eq!(version, [4]);
    }

    #[test]
    fn an_identity_with_the_id_of_a_cluster_has_the_bytes_of_version_5() {
        let frozen = b"MUSTERID\x05\x07\x00\x00\x00\x00\x00\x00\x00\x09\x00\x00\x00\x00\x00\x00\x00\x30\
            \xdd\x0d\xe7\xb6\x88\x77\x66\x55\x44\x33\x22\x11\x2e\xf1\x34\x1d";
        let (disk, folder) = folder();
        let identity = Identity {
            marker: 9,
            cluster: Some(0x1122_3344_5566_7788),
            is_strict: true,
            ..Identity::claim(&disk, folder, 7, None, true).unwrap()
        };
        identity.store(&disk, folder).unwrap();
        assert_eq!(disk.read(&folder.join(FILE)), frozen);
        assert_eq!(Identity::load(&disk, folder).unwrap(), Some(identity));
        disk.flip(&folder.join(FILE), LENGTH, 1);
        assert!(matches!(Identity::load(&disk, folder), Err(IdentityError::Damaged)));
    }

    #[test]
    fn a_folder_of_another_member_is_refused() {
        let (disk, folder) = folder();
        let found = Identity::claim(&disk, folder, 7, None, true).unwrap();
        let refused = Identity::claim(&disk, folder, 8, Some(found), false).unwrap_err();
        assert!(refused.to_string().contains("belongs to member 7"));
    }

    #[test]
    fn a_log_without_an_identity_is_refused() {
        let (disk, folder) = folder();
        assert!(matches!(
            Identity::claim(&disk, folder, 7, None, false),
            Err(IdentityError::IdentityMissing)
        ));
    }

    #[test]
    fn a_damaged_identity_is_refused() {
        let (disk, folder) = folder();
        Identity::claim(&disk, folder, 7, None, true).unwrap();
        for at in 0..LENGTH {
            disk.flip(&folder.join(FILE), at, 1);
            assert!(
                matches!(Identity::load(&disk, folder), Err(IdentityError::Damaged)),
                "byte {at}"
            );
            disk.flip(&folder.join(FILE), at, 1);
        }
    }

    #[test]
    fn an_identity_survives_power_loss_once_claimed() {
        let (disk, folder) = folder();
        let claimed = Identity::claim(&disk, folder, 7, None, true).unwrap();
        disk.lose_power();
        assert_eq!(Identity::load(&disk, folder).unwrap(), Some(claimed));
    }
}
