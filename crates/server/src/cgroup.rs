//! Reads the memory limits of Linux's control groups, which containers and systemd set.

use std::fs::read_to_string;
use std::path::{Path, PathBuf};

/// Version 1 writes "no limit" as a number near 2^63.
const UNLIMITED_FROM: u64 = 1 << 62;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Version {
    V1,
    V2,
}

/// A limit, and what counts against it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Memory {
    pub(crate) limit_bytes: u64,
    /// Without the page cache. It fills every limit as the Raft log is written, and the kernel drops it instead of killing a process.
    pub(crate) used_bytes: u64,
}

impl Memory {
    pub(crate) fn ratio(self) -> f64 {
        self.used_bytes as f64 / self.limit_bytes.max(1) as f64
    }
}

/// The cgroup that accounts for the memory of a process.
#[derive(Clone, Debug)]
pub(crate) struct Cgroup {
    version: Version,
    mount_point: PathBuf,
    /// Relative to the mount point.
    path: PathBuf,
}

impl Cgroup {
    /// `root` is the root of the file system. Returns `None` on other systems, and if the cgroup is not mounted. Blocks.
    pub(crate) fn of_this_process(root: &Path) -> Option<Self> {
        let (version, path) = membership(&read_to_string(root.join("proc/self/cgroup")).ok()?)?;
        let mounts = read_to_string(root.join("proc/self/mountinfo")).ok()?;
        mounts.lines().find_map(|line| {
            // A container can have a mount of only its own part of the hierarchy.
            let (mounted_part, mount_point) = mount_of(version, line)?;
            Some(Self {
                version,
                mount_point: root.join(mount_point.trim_start_matches('/')),
                path: path.strip_prefix(mounted_part).ok()?.to_owned(),
            })
        })
    }

    /// Returns the limit that is closest to being reached: that of this cgroup, or of one above it. Blocks.
    pub(crate) fn fullest_limit(&self) -> Option<Memory> {
        let folders = self.path.ancestors().map(|path| self.mount_point.join(path));
        let limits = folders.filter_map(|folder| match self.version {
            Version::V1 => limit_in_v1(&folder),
            Version::V2 => limit_in_v2(&folder),
        });
        limits.max_by(|a, b| a.ratio().total_cmp(&b.ratio()))
    }
}

/// Parses lines such as `4:memory:/docker/1f` and `0::/system.slice`. On a system with both versions, the line that names memory counts.
fn membership(text: &str) -> Option<(Version, PathBuf)> {
    let path_of = |controller: &str| {
        text.lines().find_map(|line| {
            let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
            controllers
                .split(',')
                .any(|it| it == controller)
                .then(|| PathBuf::from(path))
        })
    };
    match path_of("memory") {
        Some(path) => Some((Version::V1, path)),
        None => Some((Version::V2, path_of("")?)),
    }
}

/// Returns the mounted part of the hierarchy and the mount point, if this line of `mountinfo` has the memory controller.
fn mount_of(version: Version, line: &str) -> Option<(String, String)> {
    let (mount, file_system) = line.split_once(" - ")?;
    let has_memory = match version {
        Version::V1 => file_system.starts_with("cgroup ") && file_system.split([' ', ',']).any(|it| it == "memory"),
        Version::V2 => file_system.starts_with("cgroup2 "),
    };
    // The names of systemd's units can contain backslashes.
    let unescaped = |field: &str| field.replace(r"\040", " ").replace(r"\134", r"\");
    let mut fields = mount.split(' ').skip(3).map(unescaped);
    fields.next().zip(fields.next()).filter(|_| has_memory)
}

fn limit_in_v1(folder: &Path) -> Option<Memory> {
    let statistics = read_to_string(folder.join("memory.stat")).ok()?;
    let bytes = |name| statistic(&statistics, name);
    // It includes the limits above, which a container does not see.
    let limit_bytes = bytes("hierarchical_memory_limit").filter(|limit| *limit < UNLIMITED_FROM)?;
    // Old kernels do not report shared memory.
    let used_bytes = bytes("total_rss")? + bytes("total_shmem").unwrap_or(0);
    Some(Memory {
        limit_bytes,
        used_bytes,
    })
}

fn limit_in_v2(folder: &Path) -> Option<Memory> {
    let number = |file: &str| read_to_string(folder.join(file)).ok()?.trim().parse::<u64>().ok();
    // Without a limit, the file contains `max`.
    let limit_bytes = number("memory.max")?;
    let statistics = read_to_string(folder.join("memory.stat")).ok()?;
    let caches = ["active_file", "inactive_file", "slab_reclaimable"].into_iter();
    let cached_bytes: u64 = caches.filter_map(|name| statistic(&statistics, name)).sum();
    let used_bytes = number("memory.current")?.saturating_sub(cached_bytes);
    Some(Memory {
        limit_bytes,
        used_bytes,
    })
}

fn statistic(text: &str, name: &str) -> Option<u64> {
    text.lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    const CPU_MOUNT: &str = "37 36 0:33 / /sys/fs/cgroup/cpu rw,relatime - cgroup cgroup rw,cpu";
    const V2_MOUNT: &str = "46 36 0:42 / /sys/fs/cgroup rw,relatime shared:9 - cgroup2 cgroup2 rw";

    /// Returns the used bytes and the limit on a system with these files.
    fn limit_with(files: &[(&str, &str)]) -> Option<(u64, u64)> {
        let root = tempfile::tempdir().unwrap();
        for (path, content) in files {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, format!("{content}\n")).unwrap();
        }
        let memory = Cgroup::of_this_process(root.path())?.fullest_limit()?;
        Some((memory.used_bytes, memory.limit_bytes))
    }

    #[test]
    fn a_container_in_version_2_has_a_limit_that_its_page_cache_does_not_fill() {
        let with_limit = |limit| {
            let statistics = "anon 280\nfile 650\ninactive_file 400\nactive_file 250\nslab_reclaimable 40";
            limit_with(&[
                ("proc/self/cgroup", "0::/"),
                ("proc/self/mountinfo", V2_MOUNT),
                ("sys/fs/cgroup/memory.max", limit),
                ("sys/fs/cgroup/memory.current", "990"),
                ("sys/fs/cgroup/memory.stat", statistics),
            ])
        };
        assert_eq!(with_limit("1000"), Some((300, 1_000)));
        assert_eq!(with_limit("max"), None);
    }

    #[test]
    fn the_fullest_of_nested_limits_counts() {
        let with_slice = |used| {
            limit_with(&[
                ("proc/self/cgroup", "0::/a.slice/muster.service"),
                ("proc/self/mountinfo", V2_MOUNT),
                ("sys/fs/cgroup/a.slice/memory.max", "4000"),
                ("sys/fs/cgroup/a.slice/memory.current", used),
                ("sys/fs/cgroup/a.slice/memory.stat", ""),
                ("sys/fs/cgroup/a.slice/muster.service/memory.max", "1000"),
                ("sys/fs/cgroup/a.slice/muster.service/memory.current", "500"),
                ("sys/fs/cgroup/a.slice/muster.service/memory.stat", ""),
            ])
        };
        assert_eq!(with_slice("600"), Some((500, 1_000)));
        assert_eq!(with_slice("3900"), Some((3_900, 4_000)));
    }

    #[test]
    fn version_1_is_read_on_a_host_and_in_a_container_that_sees_only_its_own_cgroup() {
        for (mounted_part, file) in [
            ("/", "sys/fs/cgroup/memory/pods/a/memory.stat"),
            ("/pods/a", "sys/fs/cgroup/memory/memory.stat"),
        ] {
            let mount =
                format!("40 36 0:36 {mounted_part} /sys/fs/cgroup/memory rw,relatime - cgroup cgroup rw,memory");
            let with_limit = |limit: &str| {
                let counts = "total_cache 600\ntotal_rss_huge 0\ntotal_rss 300\ntotal_shmem 20";
                limit_with(&[
                    ("proc/self/cgroup", "4:memory:/pods/a\n1:cpu:/\n0::/"),
                    ("proc/self/mountinfo", &[V2_MOUNT, CPU_MOUNT, &mount].join("\n")),
                    (file, &format!("hierarchical_memory_limit {limit}\n{counts}")),
                ])
            };
            assert_eq!(with_limit("1000"), Some((320, 1_000)));
            assert_eq!(with_limit("9223372036854771712"), None);
        }
    }

    #[test]
    fn a_system_without_cgroups_has_no_limit() {
        assert_eq!(limit_with(&[]), None);
        let unmounted = [("proc/self/cgroup", "0::/"), ("proc/self/mountinfo", CPU_MOUNT)];
        assert_eq!(limit_with(&unmounted), None);
    }
}
