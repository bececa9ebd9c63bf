//! The data folder of one of three members, which was killed. Its file `running` lets it serve when it starts without the others.

use crate::api::Api;
use crate::fixtures::{pack, unpack};
use crate::program::Program;
use crate::standalone::Standalone;
use anyhow::ensure;
use muster_testkit::{Node, PATIENCE, Place, cluster_prepared_at, eventually};
use std::path::Path;

/// The archive of the folder.
pub const MEMBER: &str = "member.tar.gz";
/// The ports of the members, at an address where no other test listens.
const PORTS: [u16; 3] = [10, 20, 30];
const IP: [u8; 4] = [127, 0, 0, 9];
const CONFIG: &str = "/nacos/v1/cs/configs?group=SHOP&dataId=kept";

fn places() -> [Place; 3] {
    PORTS.map(|port| Place {
        ip: IP.into(),
        ..Place::loopback(port)
    })
}

pub(crate) async fn record(program: &Program, release: &Path) -> anyhow::Result<()> {
    let mut cluster = cluster_prepared_at(places().into(), &[], |node| {
        program.install(node, &[]);
        Ok(())
    })
    .await?;
    let api = Api::of(&cluster, 1);
    api.ok(&format!("POST {CONFIG}&content=stored")).await?;
    // A node that stops writes its checkpoint. Without a majority, it cannot tell which entries of its log are committed.
    cluster.stop(1).await?;
    cluster.restart(1).await?;
    let folder = cluster.node(1).data_dir.clone();
    eventually(PATIENCE, "the file `running`", || async {
        ensure!(folder.join("running").exists());
        Ok(())
    })
    .await?;
    cluster.kill(1).await?;
    pack(&folder, &release.join(MEMBER))
}

/// Checks that the member of a release becomes ready without the others, and serves what it has stored.
///
/// # Errors
/// Fails if it takes itself for a node that has left a running majority.
pub async fn check(program: &Program, release: &Path) -> anyhow::Result<()> {
    let others = places().map(|place| place.address());
    let fill = |node: &mut Node| unpack(&release.join(MEMBER), &node.data_dir);
    let last = Standalone::without_members(&others[1..], program, &[], fill).await?;
    let content = last.api().ok(&format!("GET {CONFIG}")).await?;
    ensure!(content == "stored", "the last node serves {content}");
    Ok(())
}
