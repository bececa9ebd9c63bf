//! The program of this workspace against the recorded interfaces and files of each release.

use anyhow::{Context, ensure};
use futures_util::future::try_join_all;
use muster_testkit::{cluster_prepared, eventually};
use muster_upgrade::api::{Api, WITHIN};
use muster_upgrade::content::{self, Content};
use muster_upgrade::fixtures::{self, BACKUP, BACKUP_KEY, COLLECTOR, ENCRYPTED_BACKUP, EXPORT};
use muster_upgrade::interfaces::{self, Interfaces, SETTINGS, statuses};
use muster_upgrade::program::Program;
use muster_upgrade::{releases, workspace};
use std::path::{Path, PathBuf};

/// Where the two releases contradict each other, the later one counts.
const CHANGED_BY_DDCB051D: &[&str] = &[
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
    if release.ends_with("46b4f80") {
        gone.retain(|part| !CHANGED_BY_DDCB051D.iter().any(|changed| part.starts_with(changed)));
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
fn every_released_item_of_the_sdk_exists_with_its_signature() -> anyhow::Result<()> {
    let current = interfaces::of_sdk(&workspace())?;
    releases()?
        .iter()
        .try_for_each(|release| check_kept(release, &["sdk"], &current))
}

#[test]
fn every_released_route_field_of_an_answer_and_metric_exists() -> anyhow::Result<()> {
    let program = Program::current()?;
    let check = async |release: PathBuf| {
        let current = interfaces::of_node(&program, &workspace(), Some(&Interfaces::read(&release)?)).await?;
        let kinds = ["route", "answer", "request", "grpc", "output", "metric"];
        check_kept(&release, &kinds, &current)
    };
    let run = |release| {
        tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?
            .block_on(check(release))
    };
    // Each one mostly waits. It needs a thread, because its commands block, and requests of the others would time out.
    std::thread::scope(|scope| {
        let threads: Vec<_> = releases()?
            .into_iter()
            .map(|release| scope.spawn(move || run(release)))
            .collect();
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().expect("a check has panicked"))
    })
}

#[tokio::test]
async fn the_requests_of_every_release_get_the_same_statuses_and_codes() -> anyhow::Result<()> {
    let (program, releases) = (Program::current()?, releases()?);
    let replays = releases.iter().map(|release| statuses::changed(&program, release));
    let mut changed = try_join_all(replays).await?.concat();
    let corrected = std::fs::read_to_string(workspace().join("tests/upgrade/corrected.txt"))?;
    changed.retain(|change| !corrected.lines().any(|line| line == change));
    ensure!(changed.is_empty(), "changed:\n{}", changed.join("\n"));
    Ok(())
}

fn text(path: &Path) -> String {
    path.display().to_string()
}

/// Returns the releases that have written this file. There must be one.
fn releases_with(file: &str) -> anyhow::Result<Vec<PathBuf>> {
    let mut found = releases()?;
    found.retain(|release| release.join(file).exists());
    ensure!(!found.is_empty(), "no release has {file}");
    Ok(found)
}

/// Checks a node, as the administrator in `content` if it has users.
async fn check_content(mut api: Api, content: &Content) -> anyhow::Result<()> {
    let caught_up = || api.ok("GET /nacos/v3/admin/muster/services?consistency=strong");
    eventually(WITHIN, "the log is applied", caught_up).await?;
    if content.keys().any(|request| request.contains("/auth/")) {
        api.log_in("nacos").await?;
    }
    content::check(&api, content).await
}

/// Opens the data folder of each release after `change`, and once more after this program has written to it.
async fn open_data_folders(change: impl Fn(&Path) -> std::io::Result<()>) -> anyhow::Result<()> {
    for release in releases()? {
        let mut cluster = cluster_prepared(1, &[COLLECTOR], |node| {
            fixtures::unpack(&release, &node.data_dir)?;
            Ok(change(&node.data_dir)?)
        })
        .await?;
        let content = fixtures::content(&release)?;
        check_content(Api::of(&cluster, 1), &content)
            .await
            .context(text(&release))?;
        let write = "POST /nacos/v1/ns/service?serviceName=new&namespaceId=new";
        Api::of(&cluster, 1).ok(write).await?;
        cluster.stop(1).await?;
        cluster.restart(1).await?;
        check_content(Api::of(&cluster, 1), &content)
            .await
            .context(text(&release))?;
        let log = cluster.node(1).log();
        ensure!(!log.contains("ERROR") && !log.contains("damaged"), "{log}");
    }
    Ok(())
}

#[tokio::test]
async fn the_data_folder_of_every_release_opens_with_all_its_content() -> anyhow::Result<()> {
    open_data_folders(|_| Ok(())).await
}

#[tokio::test]
async fn the_first_encrypted_format_opens_and_folders_keep_their_content_when_their_key_changes() -> anyhow::Result<()>
{
    let [encrypted, release] =
        ["encrypted", "releases/0eb7c47b"].map(|name| workspace().join("tests/upgrade").join(name));
    let (key, file) = (
        std::fs::read_to_string(release.join(BACKUP_KEY))?,
        tempfile::NamedTempFile::new()?,
    );
    let setting = format!("--set=storage.key_file={}", file.path().display());
    // The way back decrypts every file.
    for (fixture, keys) in [(&encrypted, format!("none\n{key}")), (&release, key)] {
        std::fs::write(&file, keys)?;
        let mut cluster = cluster_prepared(1, &[COLLECTOR, &setting], |node| {
            fixtures::unpack(fixture, &node.data_dir)
        })
        .await?;
        check_content(Api::of(&cluster, 1), &fixtures::content(&release)?).await?;
        cluster.stop(1).await?;
        let log = cluster.node(1).log();
        ensure!(
            log.contains("rewriting") && !log.contains("ERROR") && !log.contains("damaged"),
            "{log}"
        );
        Program::current()?.run(&[
            "doctor",
            "--data-dir",
            &text(&cluster.node(1).data_dir),
            "--key",
            &text(file.path()),
        ])?;
    }
    Ok(())
}

/// With a checkpoint, a node does not need to read the snapshot.
#[tokio::test]
async fn the_snapshot_and_the_log_of_every_release_have_all_its_content() -> anyhow::Result<()> {
    open_data_folders(|folder| std::fs::remove_dir_all(folder.join("state"))).await
}

#[test]
fn doctor_finds_no_problem_in_the_data_folder_of_any_release() -> anyhow::Result<()> {
    for release in releases()? {
        let folder = tempfile::tempdir()?;
        fixtures::unpack(&release, folder.path())?;
        Program::current()?.run(&["doctor", "--data-dir", &text(folder.path())])?;
    }
    Ok(())
}

#[tokio::test]
async fn the_backups_of_every_release_are_restored_with_all_their_content() -> anyhow::Result<()> {
    let program = Program::current()?;
    for release in releases_with(BACKUP)? {
        let [plain, encrypted, key] = [BACKUP, ENCRYPTED_BACKUP, BACKUP_KEY].map(|name| text(&release.join(name)));
        for file in [vec![plain.as_str()], vec![&encrypted, "--key", &key]] {
            let cluster = program.cluster(1, &[]).await?;
            let admin = Api::first_admin(&cluster).await?;
            program.ask(&admin, &[&["snapshot", "restore"], &file[..]].concat())?;
            let content = content::saved(fixtures::content(&release)?);
            check_content(Api::of(&cluster, 1), &content)
                .await
                .context(file[0].to_owned())?;
        }
    }
    Ok(())
}

#[tokio::test]
async fn the_export_of_every_release_is_imported_with_all_its_content() -> anyhow::Result<()> {
    let program = Program::current()?;
    for release in releases_with(EXPORT)? {
        let cluster = program.cluster(1, &[]).await?;
        let api = Api::first_admin(&cluster).await?;
        program.ask(&api, &["import", &text(&release.join(EXPORT))])?;
        let content = content::exported(fixtures::content(&release)?);
        check_content(api, &content).await.context(text(&release))?;
    }
    Ok(())
}
