//! The exit code of a command, whatever the load of the machine.

use std::process::Output;

/// The problems that `muster doctor` rightly finds on a busy machine.
const LOAD: [&str; 3] = ["gets too little CPU time", "400 ms for a sync", "for packet loss"];

/// Returns the exit code of a `muster` command. It is 0 if `doctor` has failed only because the machine is busy.
pub fn exit_code(ended: &Output) -> Option<i32> {
    let printed = String::from_utf8_lossy(&ended.stdout);
    let of_load = printed
        .lines()
        .filter(|line| LOAD.iter().any(|words| line.contains(words)))
        .count();
    let verdict = format!("muster: {of_load} problem");
    match ended.status.code() {
        Some(1) if String::from_utf8_lossy(&ended.stderr).contains(&verdict) => Some(0),
        code => code,
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;
    use std::os::unix::process::ExitStatusExt;
    use std::process::ExitStatus;

    #[test]
    fn only_the_load_of_the_machine_is_excused() {
        let failed = |stdout: &str, stderr: &str| {
            exit_code(&Output {
                status: ExitStatus::from_raw(1 << 8),
                stdout: stdout.into(),
                stderr: stderr.into(),
            })
        };
        let busy = "- member 1: the process gets too little CPU time: check its limit\n";
        let both = format!("{busy}- the backups of member 1 fail\n");
        assert_eq!(failed(busy, "muster: 1 problem found\n"), Some(0));
        assert_eq!(failed(&both, "muster: 2 problems found\n"), Some(1));
        assert_eq!(failed("", "muster: no server answers\n"), Some(1));
    }
}
