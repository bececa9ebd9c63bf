//! A second cluster of a release, so that the first one stores a site, its copies, and the writes of a restore.

use crate::api::{Api, PASSWORD};
use crate::program::Program;
use muster_testkit::{Cluster, Place, cluster_prepared_at};

/// Every node that opens the recorded folder calls this port. So it is one that no other test can get.
pub(crate) const PORT: u16 = 9;
const SITES: &str = "POST /nacos/v3/admin/muster/sites";

/// `{}` is the name of the part. A restore copies the second configuration with its history.
const WRITES: &[&str] = &[
    "POST /nacos/v1/cs/configs?tenant={}&group=EAST&dataId=followed&content=copy",
    "POST /nacos/v1/cs/configs?tenant={}&group=EAST&dataId=restored&content=first",
    "POST /nacos/v1/cs/configs?tenant={}&group=EAST&dataId=restored&content=second",
    "POST /nacos/v1/ns/service?namespaceId={}&groupName=EAST&serviceName=restored&protectThreshold=0.75",
];

/// The site `east`. It stops when this value is dropped.
pub(crate) struct Site {
    cluster: Cluster,
    api: Api,
}

impl Site {
    /// Starts the site. It and the cluster of `west` read each other.
    pub(crate) async fn connect(program: &Program, west: &Api) -> anyhow::Result<Self> {
        let cluster = cluster_prepared_at(vec![Place::loopback(PORT)], &[], |node| {
            program.install(node, &[]);
            Ok(())
        })
        .await?;
        let api = Api::of(&cluster, 1).first_admin().await?;
        for (reader, name, home) in [(west, "east", &api), (&api, "west", west)] {
            let from = &home.address;
            reader
                .ok(&format!(
                    "{SITES}?name={name}&from={from}&user=nacos&password={PASSWORD}"
                ))
                .await?;
        }
        Ok(Self { cluster, api })
    }

    /// Writes a part at this site. `west` follows one configuration, and restores the rest from a backup.
    pub(crate) async fn share(&self, program: &Program, west: &Api, part: &str) -> anyhow::Result<()> {
        for request in WRITES {
            self.api.ok(&request.replace("{}", part)).await?;
        }
        west.ok(&format!("{SITES}/follow?name=east&pattern={part}:EAST:config/followed"))
            .await?;
        let backup = self.cluster.folder().join(part).display().to_string();
        program.ask(&self.api, &["snapshot", "save", &backup])?;
        program
            .ask(west, &["snapshot", "restore", &backup, "--only-missing"])
            .map(drop)
    }
}
