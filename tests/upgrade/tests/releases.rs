//! The program of this workspace against the recorded interfaces and files of each release.

use anyhow::{Context, ensure};
use muster_testkit::{PATIENCE, eventually};
use muster_upgrade::api::Api;
use muster_upgrade::content::{self, Content, PARTS};
use muster_upgrade::contexts::{self, CONTEXTS};
use muster_upgrade::directory::{self, Directory};
use muster_upgrade::fixtures::{
    self, BACKUP, BACKUP_KEY, CLUSTER_ID, COLLECTOR, DATA, ENCRYPTED, ENCRYPTED_BACKUP, EXPORT, SCHEDULED, STORAGE_KEY,
};
use muster_upgrade::interfaces::{self, Interfaces, SETTINGS, statuses};
use muster_upgrade::program::Program;
use muster_upgrade::standalone::Standalone;
use muster_upgrade::{approval, audit, baseline, last_node, names, receipts, releases, workspace};
use std::collections::BTreeSet;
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
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().expect("a check has panicked"))
    })
}

/// Returns the entries of a file in `tests/upgrade`, without comments and empty lines.
fn listed(file: &str) -> anyhow::Result<BTreeSet<String>> {
    let text = fs::read_to_string(workspace().join("tests/upgrade").join(file))?;
    let entries = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    Ok(entries.map(str::to_owned).collect())
}

/// Where the two releases contradict each other, the later one counts.
const CHANGED_BY_THE_SECOND_RELEASE: &[&str] = &[
    // A login needs the name of a user.
    "answer POST /nacos/v1/auth/login?: ",
    "answer POST /nacos/v1/auth/users/login?: ",
    // PUT edits an instance and does not replace it. It accepts these parameters, but they have no effect.
    "metric muster_naming_requests_total: operation=replace",
    "route PUT /nacos/v1/ns/instance: healthy",
    "route PUT /nacos/v2/ns/instance: ephemeral",
    "route PUT /nacos/v2/ns/instance: healthy",
    "route PUT /nacos/v3/admin/ns/instance: ephemeral",
    "route PUT /nacos/v3/admin/ns/instance: healthy",
];

fn check_kept(release: &Path, kinds: &[&str], current: &Interfaces) -> anyhow::Result<()> {
    let mut gone = Interfaces::read(release)?.gone(kinds, current);
    if release.ends_with("0.1.0-first") {
        gone.retain(|part| {
            !CHANGED_BY_THE_SECOND_RELEASE
                .iter()
                .any(|changed| part.starts_with(changed))
        });
    }
    ensure!(
        gone.is_empty(),
        "gone since {}:\n{}",
        release.display(),
        gone.join("\n")
    );
    Ok(())
}

#[test]
fn every_released_command_flag_and_setting_exists() -> anyhow::Result<()> {
    let program = Program::current()?;
    let current = interfaces::of_program(&program)?;
    for release in releases()? {
        check_kept(&release, &["command", "setting"], &current)?;
        program.run(&["server", "--print-config", "--config", &text(&release.join(SETTINGS))])?;
    }
    Ok(())
}

#[test]
fn every_released_item_of_the_sdk_exists_with_its_signature_and_no_exhaustive_one_has_grown() -> anyhow::Result<()> {
    let (current, accepted) = (interfaces::of_sdk(&workspace())?, listed("sdk-breaks.txt")?);
    let mut breaks = BTreeSet::new();
    for release in releases()? {
        check_kept(&release, &["sdk"], &current)?;
        let released = Interfaces::read(&release)?;
        ensure!(
            released.names("exhaustive").next().is_some(),
            "{} has no exhaustive items",
            release.display()
        );
        breaks.extend(released.grown(&current));
    }
    let new: Vec<_> = breaks.difference(&accepted).collect();
    ensure!(
        new.is_empty(),
        "these break released programs; put new data into new `#[non_exhaustive]` types: {new:#?}"
    );
    let missed: Vec<_> = accepted.difference(&breaks).collect();
    ensure!(missed.is_empty(), "accepted, but not found: {missed:#?}");
    Ok(())
}

/// So an entry in the file cannot excuse a change that is not released.
#[test]
fn the_accepted_breaks_of_the_sdk_are_those_between_releases() -> anyhow::Result<()> {
    let released = releases()?
        .iter()
        .map(|release| Interfaces::read(release))
        .collect::<anyhow::Result<Vec<_>>>()?;
    let mut unreleased = listed("sdk-breaks.txt")?;
    for one in &released {
        for found in released.iter().flat_map(|other| one.grown(other)) {
            unreleased.remove(&found);
        }
    }
    ensure!(unreleased.is_empty(), "no release has these breaks: {unreleased:#?}");
    Ok(())
}

#[test]
fn every_released_route_field_of_an_answer_and_metric_exists() -> anyhow::Result<()> {
    let program = Program::current()?;
    check_each(&releases()?, async |release| {
        let current = interfaces::of_node(&program, &workspace(), Some(&Interfaces::read(release)?)).await?;
        let kinds = ["route", "answer", "request", "grpc", "output", "metric"];
        check_kept(release, &kinds, &current)
    })
}

#[test]
fn the_requests_of_every_release_get_the_same_statuses_and_codes() -> anyhow::Result<()> {
    let (program, corrected) = (Program::current()?, listed("corrected.txt")?);
    check_each(&releases()?, async |release| {
        let mut changed = statuses::changed(&program, release).await?;
        changed.retain(|change| !corrected.contains(change));
        ensure!(changed.is_empty(), "changed:\n{}", changed.join("\n"));
        Ok(())
    })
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

/// Checks a node, as the administrator in `content` if it has users.
async fn check_content(mut api: Api, content: &Content) -> anyhow::Result<()> {
    api.wait_for_log().await?;
    if content.keys().any(|request| request.contains("/auth/")) {
        api.log_in("nacos").await?;
    }
    content::check(&api, content).await
}

/// Starts a node with `flags` and the data folder of `fixture`, after `change`.
async fn open(
    fixture: &Path,
    flags: &[String],
    change: impl FnOnce(&Path) -> std::io::Result<()>,
) -> anyhow::Result<Standalone> {
    let flags: Vec<_> = flags.iter().map(String::as_str).chain([COLLECTOR]).collect();
    Standalone::prepared(&Program::current()?, &flags, |folder| {
        fixtures::unpack(&fixture.join(DATA), folder)?;
        Ok(change(folder)?)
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
fn open_data_folders(change: impl Fn(&Path) -> std::io::Result<()> + Sync) -> anyhow::Result<()> {
    let mut all = releases()?;
    all.extend(fixtures_with(STORAGE_KEY)?);
    check_each(&all, async |fixture| {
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
    // From this level on, the replicated state has an id.
    let status = standalone.api().ok("GET /nacos/v3/admin/muster/cluster").await?;
    ensure!(status["feature_level"]["cluster"].as_u64() >= Some(5), "{status}");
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
        check_content(standalone.api(), &content).await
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
fn the_receipts_of_every_release_let_an_edit_follow_a_copied_hotfix() -> anyhow::Result<()> {
    check_each(&fixtures_with(receipts::RECEIPTS)?, async |release| {
        let (_standalone, api) = open_as_admin(release).await?;
        receipts::check(&Program::current()?, &api, release).await
    })
}

#[test]
fn a_killed_member_of_every_release_serves_its_data_without_the_others() -> anyhow::Result<()> {
    check_each(&fixtures_with(last_node::MEMBER)?, async |release| {
        last_node::check(&Program::current()?, release).await
    })
}

#[test]
fn at_level_6_imports_leave_relaxed_names_out_and_the_plan_counts_on_the_upgrade_of_start() -> anyhow::Result<()> {
    check_each(&[workspace().join("tests/upgrade/releases/0.5.0")], async |release| {
        let standalone = open(release, &[names::SETTING.to_owned()], |_| Ok(())).await?;
        let (program, mut api) = (Program::current()?, standalone.api());
        api.wait_for_log().await?;
        api.log_in("nacos").await?;
        names::check_imports(&program, &api).await?;
        names::check_migration(&program, &api).await
    })
}

/// With a checkpoint, a node does not need to read the snapshot.
#[test]
fn the_snapshot_and_the_log_of_every_release_have_all_its_content() -> anyhow::Result<()> {
    open_data_folders(|folder| fs::remove_dir_all(folder.join("state")))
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

#[test]
fn the_backups_of_every_release_are_restored_with_all_their_content() -> anyhow::Result<()> {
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
        let standalone = Standalone::empty(&program, &[]).await?;
        let restore: Vec<_> = ["snapshot", "restore"]
            .into_iter()
            .chain(file.iter().map(String::as_str))
            .collect();
        program.ask(&standalone.api().first_admin().await?, &restore)?;
        check_content(standalone.api(), &content::saved(fixtures::content(fixture)?)).await
    })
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
        let flags = has_relaxed_names.then_some(names::SETTING);
        let standalone = Standalone::empty(&program, flags.as_slice()).await?;
        let api = standalone.api().first_admin().await?;
        program.ask(&api, &["import", &text(&release.join(EXPORT))])?;
        check_content(api, &content::exported(fixtures::content(release)?)).await
    })
}
