//! `muster cluster init`: writes the settings, keys and certificates of a cluster, and the files for nginx and Prometheus.
//!
//! A [`Plan`] says what the cluster consists of. The folder keeps it, so a later run has an old and a new plan. `contents` says which
//! files a plan needs. A [`Folder`] collects the changes in memory, so that a refusal leaves the disk as it was.

mod address;
mod certificates;
mod contents;
mod folder;
mod lookups;
pub(crate) mod nginx;
mod plan;
mod steps;
#[cfg(test)]
mod tests;
mod texts;

use crate::output::Output;
use address::{Address, Host};
use anyhow::{Context, ensure};
use clap::Args;
use folder::Folder;
use lookups::{Dns, SystemDns};
use muster_runtime::Clock;
use plan::{BackupDir, ClusterName, Plan};
use serde::Serialize;
use std::path::PathBuf;
use time::OffsetDateTime;

#[derive(Clone, Debug, Args)]
pub struct InitArguments {
    /// The machines of a new cluster, each as an IP address or a host name, with an optional port [default port: 8848]
    #[arg(value_name = "HOST", conflicts_with_all = ["add", "remove"])]
    hosts: Vec<Address>,
    /// The folder for the files. Name the same folder to change the cluster later
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// The name of the cluster [default: muster]
    #[arg(long, value_name = "NAME")]
    cluster_name: Option<ClusterName>,
    /// The IP addresses of nginx, and the host names under which clients call it, separated by commas
    #[arg(long, value_name = "HOSTS", value_delimiter = ',')]
    proxy: Vec<Host>,
    /// The folder on the machines for encrypted hourly backups, such as /var/backups/muster [default: no backups]
    #[arg(long, value_name = "DIR")]
    backup_dir: Option<BackupDir>,
    /// Write the files for one more machine. With --remove, it replaces that node
    #[arg(long, value_name = "HOST")]
    add: Option<Address>,
    /// Take the node with this id out of the files
    #[arg(long, value_name = "ID")]
    remove: Option<u64>,
    /// Issue new certificates for the nodes and for nginx. Their keys and ca.crt stay
    #[arg(long)]
    renew: bool,
    /// The cluster of this folder is lost: write the files for these machines, with the same authority and keys
    #[arg(long, requires = "hosts")]
    recover: bool,
}

/// What a run has done. Paths are relative to the folder.
#[derive(Debug, Serialize)]
struct Report {
    written: Vec<String>,
    warnings: Vec<String>,
    /// Lines for a person.
    steps: Vec<String>,
}

pub(crate) fn run(arguments: &InitArguments, output: &mut Output) -> anyhow::Result<()> {
    let now = OffsetDateTime::UNIX_EPOCH + std::time::Duration::from_millis(Clock::system().wall_ms());
    let report = init(arguments, now, &SystemDns)?;
    report.warnings.iter().for_each(crate::output::note);
    output.show(&report, |report, output| {
        Ok(report.steps.iter().try_for_each(|line| output.line(line))?)
    })
}

fn init(arguments: &InitArguments, now: OffsetDateTime, dns: &impl Dns) -> anyhow::Result<Report> {
    let mut folder = Folder::new(&arguments.out);
    let old = read_plan(&folder)?;
    let mut new = match &old {
        None => first_plan(arguments)?,
        Some(old) => changed_plan(old, arguments)?,
    };
    new.check()?;
    new.lookups = new.lookups.renewed(new.nodes.values().map(|node| &node.host), dns);
    contents::prepare(&mut folder, old.as_ref(), &new, arguments.renew, now)?;
    // The plan comes last, so the same command completes a change that was interrupted.
    folder.put(plan::FILE, serde_json::to_string_pretty(&new)? + "\n")?;
    folder.write()?;

    let written = folder.changed_files();
    let steps = match &old {
        None => steps::of_new_cluster(&arguments.out, &new),
        Some(_) if arguments.recover => steps::of_recovery(&arguments.out, &new),
        Some(old) => steps::of_change(&arguments.out, old, &new, &written),
    };
    Ok(Report {
        written,
        warnings: [folder.warnings, new.warnings()].concat(),
        steps,
    })
}

/// Returns `None` if the folder is missing or empty.
fn read_plan(folder: &Folder) -> anyhow::Result<Option<Plan>> {
    let Some(text) = folder.read(plan::FILE)? else {
        ensure!(
            folder.is_empty()?,
            "{} is not empty and has no {}; name a new folder in --out",
            folder.path().display(),
            plan::FILE
        );
        return Ok(None);
    };
    let plan = serde_json::from_str(&text).with_context(|| format!("cannot use {}", folder.shown(plan::FILE)))?;
    Ok(Some(plan))
}

fn first_plan(arguments: &InitArguments) -> anyhow::Result<Plan> {
    ensure!(
        !arguments.recover,
        "{} has no cluster to recover; name the folder that `cluster init` has written for it",
        arguments.out.display()
    );
    ensure!(
        !arguments.hosts.is_empty() && !arguments.renew,
        "{} has no cluster; for a new one, name its machines, as in `muster cluster init 10.0.0.1 10.0.0.2 10.0.0.3 --out prod`",
        arguments.out.display()
    );
    let mut plan = Plan::named(arguments.cluster_name.clone().unwrap_or_default());
    arguments.hosts.iter().for_each(|address| plan.add(address.clone()));
    plan.proxy.clone_from(&arguments.proxy);
    plan.backup_dir.clone_from(&arguments.backup_dir);
    Ok(plan)
}

/// What the arguments do not name stays as it is.
fn changed_plan(old: &Plan, arguments: &InitArguments) -> anyhow::Result<Plan> {
    let folder = arguments.out.display();
    let has_same_hosts = arguments.hosts.iter().eq(old.nodes.values());
    // Otherwise a second cluster could get the keys of the first one by a slip in --out.
    ensure!(
        arguments.hosts.is_empty() || has_same_hosts || arguments.recover,
        "{folder} has the files of a cluster of {}; change its machines with --add and --remove, add --recover if it is lost, or name a new folder in --out",
        old.members().join(", ")
    );
    ensure!(
        arguments.cluster_name.as_ref().is_none_or(|name| *name == old.name),
        "{folder} has the files of the cluster {}, which cannot be renamed; name a new folder in --out",
        old.name
    );
    let mut plan = old.clone();
    if arguments.recover && !(old.awaits_restore && has_same_hosts) {
        plan.nodes.clear();
        plan.awaits_restore = true;
        arguments.hosts.iter().for_each(|address| plan.add(address.clone()));
    }
    if let Some(id) = arguments.remove {
        plan.remove(id)?;
    }
    if let Some(address) = &arguments.add {
        plan.add(address.clone());
    }
    if !arguments.proxy.is_empty() {
        plan.proxy.clone_from(&arguments.proxy);
    }
    if arguments.backup_dir.is_some() {
        plan.backup_dir.clone_from(&arguments.backup_dir);
    }
    Ok(plan)
}
