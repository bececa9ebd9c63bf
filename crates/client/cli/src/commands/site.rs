//! `muster site`: reads the instances and configurations of other sites.

use crate::commands::config::{MaskArgs, key_format, show_diff};
use crate::names::Parts;
use crate::output::{Format, Output, Table, agrees, counted, note, or_dash};
use crate::password;
use anyhow::{bail, ensure};
use clap::{Args, Subcommand};
use muster_sdk::Client;
use muster_sdk::sites::{FollowPlan, NewSite, SiteReader, SiteStatus};
use std::io::{self, IsTerminal};

#[derive(Clone, Debug, Subcommand)]
pub enum SiteCommand {
    /// Read another site, as the last choice for failover. Run it again to change its addresses or its login
    Add {
        /// What this cluster calls it
        name: String,
        /// Its nodes, separated by commas: host, host:port or a URL
        #[arg(long, value_name = "ADDRESSES")]
        from: String,
        /// A user there, if it has access control. The command asks for the password, or reads it from standard input
        #[arg(long)]
        user: Option<String>,
        /// Its context path [default: the path in --from, or /nacos]
        #[arg(long, value_name = "PATH")]
        from_prefix: Option<String>,
        /// Accept another cluster than before under this name, such as a rebuilt site
        #[arg(long)]
        force: bool,
    },
    /// List the sites in the order of failover
    List,
    /// Show which services use other sites, and which configurations are followed. Fails if there is a problem
    Status {
        /// Only this site
        name: Option<String>,
    },
    /// Stop reading a site
    Remove {
        /// The site
        name: String,
        /// Do so although clients get its instances
        #[arg(long)]
        force: bool,
    },
    /// Keep read-only copies of a site's configurations. If some differ here, it shows that and asks. Run it again to end differences
    Follow(FollowArgs),
    /// Make followed configurations writable here. This also works while their home is gone
    Unfollow {
        /// The site
        name: String,
        /// One of its patterns [default: all]
        pattern: Option<String>,
    },
    /// List the sites that read this cluster. Drains wait for them
    Readers,
    /// Let drains no longer wait for a site that has stopped reading this cluster
    Forget {
        /// Its id in `muster site readers`
        id: String,
    },
}

#[derive(Clone, Debug, Args)]
pub struct FollowArgs {
    /// The site
    name: String,
    /// NAMESPACE/GROUP/ID or NAMESPACE:GROUP:config/ID, where * stands for any text
    pattern: String,
    /// Also remove the matching configurations that the site lacks
    #[arg(long)]
    prune: bool,
    /// Also replace or remove more than the history can keep
    #[arg(long)]
    exceed_history: bool,
    /// Do not ask
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    masking: MaskArgs,
}

pub(crate) async fn run(command: SiteCommand, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    match command {
        SiteCommand::Add {
            name,
            from,
            user,
            from_prefix: prefix,
            force,
        } => {
            let (from, prefix) = crate::address::source(&from, prefix, user.is_some())?;
            let password = user
                .as_ref()
                .map(|user| password::read(&format!("Password of {user} at {name}")))
                .transpose()?;
            let site = client
                .add_site(&NewSite {
                    name,
                    from,
                    user,
                    password,
                    prefix,
                    force,
                })
                .await?;
            site.problems().iter().for_each(note);
            output.done(&format!(
                "reading the site {}: {} of {}",
                site.name,
                counted(site.instances, "instance"),
                counted(site.services, "service")
            ))
        }
        SiteCommand::List => output.show(&client.sites().await?[..], list),
        SiteCommand::Status { name } => {
            let mut sites = client.sites().await?;
            if let Some(name) = name {
                sites.retain(|site| site.name == name);
                ensure!(!sites.is_empty(), "there is no site {name:?}; see `muster site list`");
            }
            output.show(&sites[..], status)?;
            let problems: Vec<_> = sites.iter().flat_map(SiteStatus::problems).collect();
            ensure!(problems.is_empty(), problems.join("; "));
            Ok(())
        }
        SiteCommand::Remove { name, force } => {
            client.remove_site(&name, force).await?;
            output.done(&format!("removed the site {name}"))
        }
        SiteCommand::Readers => output.show(&client.site_readers().await?[..], readers),
        SiteCommand::Forget { id } => {
            client.forget_site_reader(&id).await?;
            output.done(&format!(
                "drains no longer wait for the reader {id}, unless it reads again"
            ))
        }
        SiteCommand::Follow(wanted) => follow(&wanted, client, output).await,
        SiteCommand::Unfollow { name, pattern } => {
            // After a disaster it must work nevertheless, so it only warns.
            match client.sites().await {
                Ok(sites) => sites
                    .iter()
                    .filter(|site| site.name == name)
                    .flat_map(SiteStatus::problems)
                    .for_each(note),
                Err(error) => note(format!("changes of {name} may be missing: {error}")),
            }
            let patterns = client
                .unfollow_site(&name, pattern.as_deref().map(as_resource).as_deref())
                .await?
                .join(", ");
            output.done(&format!("writable here, and no longer copied from {name}: {patterns}"))
        }
    }
}

fn list(sites: &[SiteStatus], output: &mut Output) -> anyhow::Result<()> {
    if sites.is_empty() {
        return Ok(output.line("this cluster reads no other site; `muster site add` adds one")?);
    }
    let mut table = Table::new(&["SITE", "STATE", "DELAY", "INSTANCES", "CONFIGURATIONS", "USER", "NODES"]);
    for site in sites {
        let state = match site.silent_ms {
            _ if site.is_connected => "connected".to_owned(),
            Some(ms) => format!("not read for {} s", ms / 1_000),
            None => "not read".to_owned(),
        };
        table.row(vec![
            site.name.clone(),
            state,
            or_dash(site.is_connected.then(|| format!("{} ms", site.delay_ms))),
            site.instances.to_string(),
            site.configs.count.to_string(),
            or_dash(site.user.as_ref()),
            site.servers.join(","),
        ]);
    }
    output.table(&table)
}

fn readers(readers: &[SiteReader], output: &mut Output) -> anyhow::Result<()> {
    if readers.is_empty() {
        return Ok(output.line("no other site reads this cluster")?);
    }
    let mut table = Table::new(&["ID", "SITE", "STATE", "USER", "MAY HAVE"]);
    for reader in readers {
        table.row(vec![
            reader.id.clone(),
            reader.name.clone(),
            if reader.is_silent { "silent" } else { "reading" }.to_owned(),
            or_dash(reader.user.as_ref()),
            reader.resources.join(" "),
        ]);
    }
    output.table(&table)
}

fn status(sites: &[SiteStatus], output: &mut Output) -> anyhow::Result<()> {
    list(sites, output)?;
    for SiteStatus {
        name,
        used,
        used_by,
        configs,
        ..
    } in sites
    {
        for service in used_by {
            let how = if service.has_failed_over {
                "has failed over to"
            } else {
                "also lists"
            };
            output.line(&format!("{} {how} {name}", service.name))?;
        }
        if *used > used_by.len() {
            output.line(&format!(
                "{name} is used by {}",
                counted(used - used_by.len(), "more service")
            ))?;
        }
        for pattern in &configs.patterns {
            output.line(&format!("{pattern} is followed from {name}"))?;
        }
        for held in &configs.differences {
            output.line(&format!("{} differs: {}", held.name, held.reason))?;
        }
    }
    Ok(())
}

/// Also takes a pattern in the form in which commands print configurations.
fn as_resource(pattern: &str) -> String {
    match Parts::of(pattern) {
        Parts {
            namespace: Some(namespace),
            group: Some(group),
            name,
        } => format!("{namespace}:{group}:config/{name}"),
        _ => pattern.to_owned(),
    }
}

async fn follow(wanted: &FollowArgs, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    let FollowArgs { name, prune, .. } = wanted;
    let pattern = &as_resource(&wanted.pattern);
    let mut plan = client.follow_site(name, pattern, *prune, None).await?;
    if !plan.is_done {
        preview(&mut plan, wanted, output)?;
        ensure!(
            !plan.exceeds_history || wanted.exceed_history,
            "nothing is changed, because the history cannot keep all that this replaces (config_store.history_bytes_max); \
             export them first, and add --exceed-history"
        );
        if !(wanted.yes || output.format == Format::Table && io::stdin().is_terminal() && agrees("Continue?")) {
            output.show(&plan, |_, _| Ok(()))?;
            bail!("nothing is changed; add --yes to do this");
        }
        plan = client
            .follow_site(name, pattern, *prune, Some(&plan.confirmation))
            .await?;
        ensure!(
            plan.is_done,
            "nothing is changed, because the differences have changed meanwhile; run the command again"
        );
    }
    let (added, replaced, equal) = (plan.added, plan.replaced.len(), plan.equal);
    if added + replaced + equal == 0 {
        note(format!(
            "{name} has no such configuration yet, or its user may not read any"
        ));
    }
    let rest = match plan.only_here.len() {
        0 => String::new(),
        count if *prune => format!(", {count} removed"),
        count => format!(", {count} only here"),
    };
    output.show(&plan, |_, output| {
        output.done(&format!(
            "following {pattern} from {name}: {added} added, {replaced} replaced, {equal} equal{rest}"
        ))
    })
}

/// Takes the contents out of the plan, so that JSON does not show their secrets.
fn preview(
    plan: &mut FollowPlan,
    FollowArgs {
        name: site,
        prune,
        masking,
        ..
    }: &FollowArgs,
    output: &mut Output,
) -> anyhow::Result<()> {
    let is_table = output.format == Format::Table;
    for it in &mut plan.replaced {
        let contents = it.here.take().zip(it.home.take());
        if !is_table {
            continue;
        }
        output.line(&format!("{} will be replaced by that of {site}", it.name))?;
        match contents {
            Some((here, home)) if here == home => output.line("only its details differ, such as the format")?,
            Some((here, home)) => drop(show_diff(key_format(&it.name, None), &here, &home, *masking, output)?),
            None => {}
        }
    }
    let fate = if *prune {
        "will be removed"
    } else {
        "will stay, read-only, until that site writes it; --prune removes it"
    };
    for name in plan.only_here.iter().filter(|_| is_table) {
        output.line(&format!("{name} is not found at {site}, and {fate}"))?;
    }
    Ok(())
}
