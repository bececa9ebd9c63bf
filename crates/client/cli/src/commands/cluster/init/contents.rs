//! Says which files a plan needs, and when a later run changes them.

use super::address::Host;
use super::certificates::{Authority, NODE_NAME, new_key};
use super::folder::{Age, Folder};
use super::plan::Plan;
use super::{nginx, texts};
use crate::password;
use anyhow::{Context, ensure};
use muster_model::QUICK_HASH;
use time::OffsetDateTime;

/// Collects the changes that lead from the files of `old` to those of `new`.
pub(super) fn prepare(
    folder: &mut Folder,
    old: Option<&Plan>,
    new: &Plan,
    renews: bool,
    now: OffsetDateTime,
) -> anyhow::Result<()> {
    let authority = authority(folder, age(old.is_some()), new, now)?;
    let mut run = Run {
        folder,
        old,
        new,
        authority,
        renews,
    };
    run.shared_secrets()?;
    new.nodes.keys().try_for_each(|id| run.node(*id))?;
    run.nginx()?;
    run.prometheus()
}

fn authority(folder: &mut Folder, age: Age, plan: &Plan, now: OffsetDateTime) -> anyhow::Result<Authority> {
    let key = folder.secret("ca.key", age, new_key)?;
    let authority = Authority::new(&plan.name, &key, now).context(folder.shown("ca.key"))?;
    match folder.read("ca.crt")? {
        Some(certificate) => ensure!(
            authority.is_named_by(&certificate),
            "{} is not the certificate that this command has made for ca.key; put the original files back",
            folder.shown("ca.crt")
        ),
        // Clients know an authority by its name and key, so their copies of the lost file stay good.
        None => folder.put("ca.crt", authority.own_certificate()?)?,
    }
    Ok(authority)
}

struct Run<'a> {
    folder: &'a mut Folder,
    old: Option<&'a Plan>,
    new: &'a Plan,
    authority: Authority,
    renews: bool,
}

impl Run<'_> {
    /// The secrets of which each node gets a copy.
    fn shared_secrets(&mut self) -> anyhow::Result<()> {
        let of_cluster = age(self.old.is_some());
        let password = self.folder.secret("admin-password", of_cluster, new_password)?;
        let digest = ring::digest::digest(&ring::digest::SHA256, password.trim().as_bytes());
        self.copy_to_nodes("admin-password.hash", &format!("{QUICK_HASH}{}\n", hex::encode(digest)))?;
        self.shared_key("cluster.key", of_cluster)?;
        if self.new.backup_dir.is_some() {
            self.shared_key("backup.key", age(self.old.is_some_and(|old| old.backup_dir.is_some())))?;
        }
        Ok(())
    }

    fn shared_key(&mut self, name: &str, age: Age) -> anyhow::Result<()> {
        let key = self.folder.secret(name, age, new_shared_key)?;
        // After a change of the key in only some of the files, a new node could get the one that the cluster no longer uses.
        for (copy, content) in self.copy_to_nodes(name, &key)? {
            ensure!(
                content == key,
                "{} and {} differ; put the key that the cluster uses into both",
                self.folder.shown(&copy),
                self.folder.shown(name)
            );
        }
        Ok(())
    }

    /// Gives a secret to the nodes that lack it. Returns the file of each node with its content.
    fn copy_to_nodes(&mut self, name: &str, secret: &str) -> anyhow::Result<Vec<(String, String)>> {
        let copy = |id| {
            let file = format!("node-{id}/{name}");
            let content = self.folder.secret(&file, Age::New, || Ok(secret.to_owned()))?;
            Ok((file, content))
        };
        self.new.nodes.keys().map(copy).collect()
    }

    fn node(&mut self, id: u64) -> anyhow::Result<()> {
        let (old, new) = (self.old.filter(|old| old.nodes.contains_key(&id)), self.new);
        let storage_key = format!("node-{id}/storage.key");
        self.folder.secret(&storage_key, age(old.is_some()), new_shared_key)?;

        // nginx passes gRPC through, so its clients see the certificate of a node under the name of the proxy.
        let hosts = |plan: &Plan| {
            let hosts = [&plan.nodes[&id].host].into_iter().chain(&plan.proxy);
            Vec::from_iter(hosts.map(Host::without_brackets).chain([NODE_NAME.to_owned()]))
        };
        let (server, stem) = (format!("node {id}"), format!("node-{id}/tls"));
        self.certificate(&server, &stem, old.map(hosts), hosts(new))?;

        let password = format!("node-{id}/admin-password");
        if self.folder.read(&password)?.is_some() {
            self.folder.warnings.push(format!(
                "{} has a password that no node needs: write admin-password.hash in first_admin_password_file, and delete the file, \
                 here and on the machine",
                self.folder.shown(&password)
            ));
        }
        let settings = |plan| texts::node_settings(plan, id);
        self.folder
            .update(&format!("node-{id}/muster.toml"), old.map(settings), settings(new))
    }

    fn nginx(&mut self) -> anyhow::Result<()> {
        if !self.new.proxy.is_empty() {
            let hosts = |plan: &Plan| plan.proxy.iter().map(Host::without_brackets).collect();
            let old = self.old.filter(|old| !old.proxy.is_empty());
            self.certificate("proxy", "proxy", old.map(hosts), hosts(self.new))?;
        }
        let lacks_port = |text: String| text.contains("listen 443") && !text.contains("1443");
        if self.folder.read("nginx.conf")?.is_some_and(lacks_port) {
            self.folder.warnings.push(format!(
                "{} lacks the port 1443, which applications with TLS need: delete the file, and run this command again",
                self.folder.shown("nginx.conf")
            ));
        }
        self.folder
            .update("nginx.conf", self.old.map(nginx::whole), nginx::whole(self.new))
    }

    fn prometheus(&mut self) -> anyhow::Result<()> {
        let (old, folder) = (self.old, &mut *self.folder);
        folder.secret("prometheus-password", age(old.is_some()), new_password)?;
        let rules = || texts::ALERT_RULES.to_owned();
        folder.update("rules.yaml", old.map(|_| rules()), rules())?;
        folder.update(
            "prometheus.yml",
            old.map(texts::prometheus),
            texts::prometheus(self.new),
        )
    }

    /// Keeps `STEM.key`, and issues `STEM.crt` if it is missing, if its hosts change, or for a renewal.
    fn certificate(
        &mut self,
        server: &str,
        stem: &str,
        old_hosts: Option<Vec<String>>,
        hosts: Vec<String>,
    ) -> anyhow::Result<()> {
        let (key_file, file) = (format!("{stem}.key"), format!("{stem}.crt"));
        let key = self.folder.secret(&key_file, age(old_hosts.is_some()), new_key)?;
        let is_due = self.renews || old_hosts.as_ref() != Some(&hosts);
        match self.folder.read(&file)? {
            Some(_) if !is_due => Ok(()),
            Some(found) if self.authority.is_foreign(&found) => {
                let file = self.folder.shown(&file);
                let warning = format!("{file} is from another authority, so it was not replaced");
                self.folder.warnings.push(warning);
                Ok(())
            }
            _ => {
                let issued = self.authority.issue(server, &hosts, &key);
                self.folder.put(&file, issued.context(self.folder.shown(&key_file))?)
            }
        }
    }
}

fn age(is_in_old_plan: bool) -> Age {
    if is_in_old_plan { Age::InUse } else { Age::New }
}

fn new_password() -> anyhow::Result<String> {
    Ok(password::generate() + "\n")
}

/// Returns a key in the form of `muster key new`.
fn new_shared_key() -> anyhow::Result<String> {
    Ok(password::random_digits::<32>() + "\n")
}
