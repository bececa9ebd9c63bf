//! The program of this workspace against the interfaces of the previous release, and the files of each release.

use anyhow::{Context, ensure};
use muster_testkit::{Node, PATIENCE, eventually};
use muster_upgrade::api::Api;
use muster_upgrade::content::{self, Content, PARTS, RELAXED_NAMES};
use muster_upgrade::contexts::{self, CONTEXTS};
use muster_upgrade::directory::{self, Directory};
use muster_upgrade::fixtures::{
    self, BACKUP, BACKUP_KEY, CLUSTER_ID, COLLECTOR, DATA, ENCRYPTED, ENCRYPTED_BACKUP, EXPORT, SCHEDULED, STORAGE_KEY,
};
use muster_upgrade::interfaces::{self, Interfaces, SETTINGS, statuses};
use muster_upgrade::program::Program;
use muster_upgrade::standalone::Standalone;
use muster_upgrade::stopped_cluster::{CLUSTER, FOLDERS, StoppedCluster};
use muster_upgrade::{
    approval, audit, baseline, breaks, checkout, last_node, passwords, previous, releases, workspace,
};
use std::fmt::Debug;
use std::fs;
use std::path::{Path, PathBuf};

/// Checks all cases at once, because each mostly waits. Each has a thread: its commands block, and requests of the others would time out.
fn check_each<T: Debug + Sync>(
    cases: &[T],
    check: impl AsyncFn(&T) -> anyhow::Result<()> + Sync,
) -> anyhow::Result<()> {
    let run = |case| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(check(case)).with_context(|| format!("{case:?}"))
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = cases.iter().map(|case| scope.spawn(move || run(case))).collect();
        let ended = threads
            .into_iter()
            .map(|thread| thread.join().expect("a check has panicked"));
        let failures = Vec::from_iter(ended.filter_map(Result::err).map(|error| format!("{error:#}")));
        ensure!(failures.is_empty(), "{}", failures.join("\n\n"));
        Ok(())
    })
}

#[test]
fn each_intended_break_has_its_step_in_the_changelog() -> anyhow::Result<()> {
    breaks::check_steps(&breaks::read()?, &fs::read_to_string(workspace().join("CHANGELOG.md"))?)
}

#[test]
fn the_commands_flags_and_settings_of_the_previous_release_exist() -> anyhow::Result<()> {
    let (current, kinds) = (interfaces::of_program(&Program::current()?)?, ["command", "setting"]);
    breaks::check(&kinds, Interfaces::read(&previous())?.gone(&kinds, &current))
}

#[test]
fn the_default_values_of_the_previous_release_are_valid_settings() -> anyhow::Result<()> {
    let (removed, settings) = (breaks::read()?, fs::read_to_string(previous().join(SETTINGS))?);
    let (mut kept, mut table) = (Vec::new(), "[]");
    for line in settings.lines() {
        if line.starts_with('[') {
            table = line;
        }
        let key = line.split(' ').next().unwrap_or_default();
        if !removed.contains(&format!("setting {table}")) && !removed.contains(&format!("setting {table}: {key}")) {
            kept.push(line);
        }
    }
    let file = tempfile::NamedTempFile::new()?;
    fs::write(&file, kept.join("\n"))?;
    let check = ["server", "--print-config", "--config", &text(file.path())];
    Program::current()?.run(&check).map(drop)
}

#[tokio::test]
async fn the_routes_fields_of_answers_and_metrics_of_the_previous_release_exist() -> anyhow::Result<()> {
    let released = Interfaces::read(&previous())?;
    let current = interfaces::of_node(&Program::current()?, &workspace(), Some(&released)).await?;
    let kinds = ["route", "answer", "request", "grpc", "output", "metric"];
    breaks::check(&kinds, released.gone(&kinds, &current))
}

#[tokio::test]
async fn the_requests_of_the_previous_release_get_the_same_statuses_and_codes() -> anyhow::Result<()> {
    breaks::check(&["status"], statuses::changed(&Program::current()?, &previous()).await?)
}

fn text(path: &Path) -> String {
    path.display().to_string()
}

/// Returns the folders of releases, and their encrypted fixtures, that have this file. There must be one.
fn fixtures_with(file: &str) -> anyhow::Result<Vec<PathBuf>> {
    let both = releases()?
        .into_iter()
        .flat_map(|release| [release.join(ENCRYPTED), release]);
    let found: Vec<_> = both.filter(|fixture| fixture.join(file).exists()).collect();
    ensure!(!found.is_empty(), "no release has {file}");
    Ok(found)
}

/// Returns the folders with the fixture of a stopped cluster.
fn clusters() -> anyhow::Result<Vec<PathBuf>> {
    let archives = fixtures_with(&format!("{CLUSTER}/{FOLDERS}"))?;
    Ok(archives.iter().map(|release| release.join(CLUSTER)).collect())
}

/// Checks a node, as the administrator in `content` if it has users. Returns that client.
async fn check_content(mut api: Api, content: &Content) -> anyhow::Result<Api> {
    api.wait_for_log().await?;
    if content::has_users(content) {
        api.log_in("nacos").await?;
    }
    content::check(&api, content).await?;
    Ok(api)
}

/// Starts a node with `flags` and the data folder of `fixture`, after `change`.
async fn open(
    fixture: &Path,
    flags: &[String],
    change: impl FnOnce(&mut Node) -> anyhow::Result<()>,
) -> anyhow::Result<Standalone> {
    let flags: Vec<_> = flags.iter().map(String::as_str).chain([COLLECTOR]).collect();
    Standalone::prepared(&Program::current()?, &flags, |node| {
        fixtures::unpack(&fixture.join(DATA), &node.data_dir)?;
        change(node)
    })
    .await
}

/// Returns the log of a node, which must name no problem.
fn clean_log(standalone: &Standalone) -> anyhow::Result<String> {
    let log = standalone.node.log();
    ensure!(!log.contains("ERROR") && !log.contains("damaged"), "{log}");
    Ok(log)
}

const WRITE: &str = "POST /nacos/v1/ns/service?serviceName=new&namespaceId=new";

/// Opens each data folder after `change`, and once more after this program has written to it.
fn open_data_folders(change: impl Fn(&mut Node) -> anyhow::Result<()> + Sync) -> anyhow::Result<()> {
    check_each(&fixtures_with(DATA)?, async |fixture| {
        let mut standalone = open(fixture, &fixtures::key_flags(fixture), &change).await?;
        let content = fixtures::content(fixture)?;
        check_content(standalone.api(), &content).await?;
        standalone.api().ok(WRITE).await?;
        standalone.stop().await?;
        standalone.start().await?;
        check_content(standalone.api(), &content).await?;
        check_cluster_id(fixture, &standalone).await?;
        clean_log(&standalone).map(drop)
    })
}

/// With another id, the members that are not yet upgraded would refuse the node.
async fn check_cluster_id(fixture: &Path, standalone: &Standalone) -> anyhow::Result<()> {
    let file = fixture.join(CLUSTER_ID);
    if !file.exists() {
        return Ok(());
    }
    // A node logs each change of its id, also if it has not found the id in its folder and takes that of the state.
    let (released, log) = (fs::read_to_string(file)?, standalone.node.log());
    for line in log.lines().filter(|line| line.contains("cluster of this node")) {
        let is_kept = line.contains(released.trim()) && line.contains("is_strict=true");
        ensure!(is_kept, "the cluster id was {released}: {line}");
    }
    Ok(())
}

#[test]
fn the_data_folder_of_every_release_opens_with_all_its_content() -> anyhow::Result<()> {
    open_data_folders(|_| Ok(()))
}

#[test]
fn the_first_encrypted_format_opens_and_folders_keep_their_content_when_their_key_changes() -> anyhow::Result<()> {
    let [first, release] = ["encrypted", "releases/0.2.0"].map(|name| workspace().join("tests/upgrade").join(name));
    let key = fs::read_to_string(release.join(BACKUP_KEY))?;
    // The data folder, the folder with its content, and the file of keys. The way back decrypts every file.
    let mut cases = vec![
        (first, release.clone(), format!("none\n{key}")),
        (release.clone(), release, key.clone()),
    ];
    for fixture in fixtures_with(STORAGE_KEY)? {
        let old = fs::read_to_string(fixture.join(STORAGE_KEY))?;
        cases.push((fixture.clone(), fixture, format!("{key}{old}")));
    }
    check_each(&cases, async |(fixture, answers, keys)| {
        let file = tempfile::NamedTempFile::new()?;
        fs::write(&file, keys)?;
        let setting = format!("--set=storage.key_file={}", file.path().display());
        let mut standalone = open(fixture, &[setting], |_| Ok(())).await?;
        check_content(standalone.api(), &fixtures::content(answers)?).await?;
        standalone.stop().await?;
        let log = clean_log(&standalone)?;
        ensure!(log.contains("rewriting"), "{log}");
        let folder = text(&standalone.node.data_dir);
        Program::current()?
            .run(&["doctor", "--data-dir", &folder, "--key", &text(file.path())])
            .map(drop)
    })
}

#[test]
#[ignore = "tools: needs slapd, which tests/integrations/ldap/install.sh unpacks"]
fn the_people_of_every_release_log_in_through_ldap_as_the_same_users() -> anyhow::Result<()> {
    // Cluster ids and LDAP have come with the same release.
    check_each(&fixtures_with(CLUSTER_ID)?, async |fixture| {
        let directory = Directory::start().await?;
        let flags = [fixtures::key_flags(fixture), directory.flags()].concat();
        let standalone = open(fixture, &flags, |_| Ok(())).await?;
        let content = fixtures::content(fixture)?;
        check_content(standalone.api(), &content).await?;
        for part in PARTS {
            standalone.api().log_in(&directory::staying(part)).await?;
        }
        // A login that did not find its user would have created one, or lost the role that an administrator has given.
        check_content(standalone.api(), &content).await.map(drop)
    })
}

#[test]
fn the_contexts_of_every_release_are_listed_and_lead_to_their_cluster_and_namespace() -> anyhow::Result<()> {
    let program = Program::current()?;
    check_each(&fixtures_with(CONTEXTS)?, async |release| {
        let standalone = open(release, &[], |_| Ok(())).await?;
        check_content(standalone.api(), &fixtures::content(release)?).await?;
        contexts::check(&program, &standalone.api(), release)
    })
}

/// Starts a node with the data folder of `fixture`, and logs in as its administrator.
async fn open_as_admin(fixture: &Path) -> anyhow::Result<(Standalone, Api)> {
    let standalone = open(fixture, &fixtures::key_flags(fixture), |_| Ok(())).await?;
    let mut api = standalone.api();
    api.wait_for_log().await?;
    api.log_in("nacos").await?;
    Ok((standalone, api))
}

#[test]
fn the_stored_logins_of_every_release_are_used_with_and_without_a_context() -> anyhow::Result<()> {
    check_each(&fixtures_with(contexts::TOKENS)?, async |release| {
        let (_standalone, api) = open_as_admin(release).await?;
        contexts::check_logins(&Program::current()?, &api, release).await
    })
}

#[test]
fn the_audit_of_every_release_keeps_its_events() -> anyhow::Result<()> {
    check_each(&fixtures_with(audit::AUDIT)?, async |fixture| {
        let (_standalone, api) = open_as_admin(fixture).await?;
        audit::check(&api, fixture).await
    })
}

#[test]
fn the_protections_of_every_release_hold_and_its_open_proposals_can_be_approved() -> anyhow::Result<()> {
    // Protections and baselines have come with the same release.
    check_each(&fixtures_with(baseline::FOLDER)?, async |release| {
        let standalone = open(release, &["--set=access.mode=enforced".to_owned()], |_| Ok(())).await?;
        for part in PARTS {
            approval::check(standalone.api(), part).await?;
        }
        Ok(())
    })
}

#[test]
fn the_baseline_of_every_release_keeps_an_import_from_reverting_a_later_change() -> anyhow::Result<()> {
    check_each(&fixtures_with(baseline::FOLDER)?, async |release| {
        let (_standalone, api) = open_as_admin(release).await?;
        let folder = tempfile::tempdir()?;
        fixtures::unpack(&release.join(baseline::FOLDER), folder.path())?;
        baseline::check(&Program::current()?, &api, folder.path()).await
    })
}

#[test]
fn the_checkout_of_every_release_replaces_a_hotfix_only_after_a_new_export() -> anyhow::Result<()> {
    check_each(&fixtures_with(checkout::CHECKOUT)?, async |release| {
        let (_standalone, api) = open_as_admin(release).await?;
        checkout::check(&Program::current()?, &api, release).await
    })
}

#[test]
fn a_killed_member_of_every_release_serves_its_data_without_the_others() -> anyhow::Result<()> {
    check_each(&fixtures_with(last_node::MEMBER)?, async |release| {
        last_node::check(&Program::current()?, release).await
    })
}

#[test]
fn a_stopped_cluster_serves_with_two_nodes_at_the_level_of_the_previous_release_and_the_third_node_joins()
-> anyhow::Result<()> {
    check_each(&clusters()?, async |fixture| {
        let mut cluster = StoppedCluster::unpack(&Program::current()?, fixture)?;
        cluster.check(fixture).await.map(drop)
    })
}

#[test]
fn cluster_init_continues_the_folder_of_every_release_and_keeps_its_keys() -> anyhow::Result<()> {
    let (program, mut continued) = (Program::current()?, 0);
    for fixture in clusters()? {
        let cluster = StoppedCluster::unpack(&program, &fixture)?;
        let files = cluster.files();
        if !files.join("cluster.json").exists() {
            continue;
        }
        let keys = ["ca.crt", "cluster.key", "node-1/storage.key"];
        let read = || {
            keys.iter()
                .map(|key| fs::read(files.join(key)))
                .collect::<Result<Vec<_>, _>>()
        };
        let before = read()?;
        program.run(&["cluster", "init", "--out", &text(&files)])?;
        ensure!(read()? == before, "{} has new keys", fixture.display());
        continued += 1;
    }
    ensure!(continued > 0, "no release has a folder of `cluster init`");
    Ok(())
}

/// With a checkpoint, a node does not need to read the snapshot.
#[test]
fn the_snapshot_and_the_log_of_every_release_have_all_its_content() -> anyhow::Result<()> {
    open_data_folders(|node| Ok(fs::remove_dir_all(node.data_dir.join("state"))?))
}

#[test]
fn doctor_finds_no_problem_in_the_data_folder_of_any_release() -> anyhow::Result<()> {
    let program = Program::current()?;
    check_each(&fixtures_with(DATA)?, async |fixture| {
        let (folder, key) = (tempfile::tempdir()?, fixture.join(STORAGE_KEY));
        fixtures::unpack(&fixture.join(DATA), folder.path())?;
        let with_key = key.exists().then(|| format!("--key={}", key.display()));
        let data_dir = format!("--data-dir={}", folder.path().display());
        let arguments: Vec<_> = ["doctor", &data_dir].into_iter().chain(with_key.as_deref()).collect();
        program.run(&arguments).map(drop)
    })
}

/// Restores each backup at a new node, after `change`.
fn restore_backups(change: impl Fn(&mut Node) -> anyhow::Result<()> + Sync) -> anyhow::Result<()> {
    let (program, scratch) = (Program::current()?, tempfile::tempdir()?);
    let encrypted = |file: &Path, fixture: &Path| vec![text(file), "--key".to_owned(), text(&fixture.join(BACKUP_KEY))];
    let mut cases = Vec::new();
    for release in fixtures_with(BACKUP)? {
        cases.push((vec![text(&release.join(BACKUP))], release.clone()));
        cases.push((encrypted(&release.join(ENCRYPTED_BACKUP), &release), release));
    }
    for (number, fixture) in fixtures_with(SCHEDULED)?.into_iter().enumerate() {
        let backups = scratch.path().join(number.to_string());
        fixtures::unpack(&fixture.join(SCHEDULED), &backups)?;
        let file = fixtures::scheduled_backups(&backups)?.pop().context("no backup")?;
        cases.push((encrypted(&file, &fixture), fixture));
    }
    check_each(&cases, async |(file, fixture)| {
        let standalone = Standalone::prepared(&program, &[], &change).await?;
        let restore: Vec<_> = ["snapshot", "restore"]
            .into_iter()
            .chain(file.iter().map(String::as_str))
            .collect();
        program.ask(&standalone.api().first_admin().await?, &restore)?;
        check_content(standalone.api(), &content::saved(fixtures::content(fixture)?))
            .await
            .map(drop)
    })
}

#[test]
fn the_backups_of_every_release_are_restored_with_all_their_content() -> anyhow::Result<()> {
    restore_backups(|_| Ok(()))
}

#[test]
fn a_node_continues_the_scheduled_backups_of_every_release() -> anyhow::Result<()> {
    check_each(&fixtures_with(SCHEDULED)?, async |fixture| {
        let backups = tempfile::tempdir()?;
        fixtures::unpack(&fixture.join(SCHEDULED), backups.path())?;
        let released = fixtures::scheduled_backups(backups.path())?
            .pop()
            .context("no backup")?;
        let flags = [
            fixtures::key_flags(fixture),
            fixtures::schedule_flags(fixture, backups.path()),
        ]
        .concat();
        let standalone = open(fixture, &flags, |_| Ok(())).await?;
        standalone.api().ok(WRITE).await?;
        let next = text(&released.with_file_name("000002-"));
        eventually(PATIENCE, "the second backup of the series", || async {
            let files = fixtures::scheduled_backups(backups.path())?;
            ensure!(files.iter().any(|file| text(file).starts_with(&next)), "{files:?}");
            Ok(())
        })
        .await?;
        let log = clean_log(&standalone)?;
        let is_read = !log.contains("cannot read a backup") && !log.contains("key_file has changed");
        ensure!(released.exists() && is_read, "{log}");
        Ok(())
    })
}

#[test]
fn the_export_of_every_release_is_imported_with_all_its_content() -> anyhow::Result<()> {
    let program = Program::current()?;
    check_each(&fixtures_with(EXPORT)?, async |release| {
        // Unlike a restore, an import takes relaxed names only with the setting.
        let has_relaxed_names = fs::read_to_string(release.join(EXPORT))?.contains("log.team");
        let flags = has_relaxed_names.then_some(RELAXED_NAMES);
        let standalone = Standalone::empty(&program, flags.as_slice()).await?;
        let api = standalone.api().first_admin().await?;
        program.ask(&api, &["import", &text(&release.join(EXPORT))])?;
        check_content(api, &content::exported(fixtures::content(release)?))
            .await
            .map(drop)
    })
}

fn a_year_later(node: &mut Node) -> anyhow::Result<()> {
    node.skew_clock(366 * 24 * 3600)
}

#[test]
#[ignore = "clock: needs libfaketime, and root for the recorded ports of a site and of Nacos"]
fn a_year_later_all_data_folders_have_their_content_and_usable_passwords_for_sites_and_nacos() -> anyhow::Result<()> {
    passwords::listen()?;
    check_each(&clusters()?, async |fixture| {
        let mut cluster = StoppedCluster::unpack(&Program::current()?, fixture)?;
        cluster.nodes.iter_mut().try_for_each(a_year_later)?;
        passwords::check(&cluster.check(fixture).await?, &fixtures::content(fixture)?).await
    })?;
    check_each(&fixtures_with(DATA)?, async |fixture| {
        let content = fixtures::content(fixture)?;
        let mut standalone = open(fixture, &fixtures::key_flags(fixture), a_year_later).await?;
        let api = check_content(standalone.api(), &content).await?;
        passwords::check(&api, &content).await?;
        // The first run may have removed what it took for expired.
        standalone.stop().await?;
        standalone.start().await?;
        let api = check_content(standalone.api(), &content).await?;
        passwords::check(&api, &content).await?;
        clean_log(&standalone).map(drop)
    })
}

#[test]
#[ignore = "clock: needs libfaketime"]
fn a_year_later_all_backups_are_restored_with_all_their_content() -> anyhow::Result<()> {
    restore_backups(a_year_later)
}
