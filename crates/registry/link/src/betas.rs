//! Copies the beta release of a configuration from Nacos, whenever it changes there.

use crate::decisions;
use crate::merge::{LossRisk, MergeBase, StoredBase};
use crate::nacos::configs::{AUTHOR, md5};
use crate::reader::Connection;
use crate::{Error, metrics};
use muster_admin_model::migration::Side;
use muster_config::{BETA, Expect, Gray};
use muster_model::ConfigKey;

pub(crate) const START: &str = "beta/";
pub(crate) const LEFT_AT_NACOS: &str =
    "Nacos still serves a beta release that has ended or changed in muster; stop it at Nacos";

/// `doubt` says why a change may be a loss. Most versions of Nacos keep no history of beta releases.
pub(crate) async fn follow(link: Connection<'_>, key: &ConfigKey, doubt: Option<LossRisk>) -> Result<(), Error> {
    let mut beta = None;
    for tenant in link.nacos.tenants(key) {
        beta = beta.or(link.nacos.beta(tenant, key).await?);
    }
    link.reader.with_config(key, |state| state.has_beta = beta.is_some());
    let (parts, context) = (&link.node.parts, link.node.context());
    let stored = StoredBase::read(&parts.persistent, format!("{START}{key}"));
    let digest = beta
        .as_ref()
        .map(|(draft, addresses)| md5(&format!("{addresses} {}", draft.content)));
    let store = parts.configs.for_link();
    let grays = store.grays(&context, key).map_err(Error::failed)?;
    let own = grays.iter().find(|it| it.is_beta() && it.author != AUTHOR);
    if decisions::may_take(link.node, &stored, own.map(|it| &*it.md5), digest.as_deref(), doubt).await? {
        let written = match &beta {
            Some((draft, addresses)) => {
                let gray = Gray::beta(addresses).map_err(Error::failed)?;
                let published = store.publish_gray(&context, key, &gray, draft, Expect::Any);
                published.await.map(drop)
            }
            None => store.end_gray(&context, key, BETA).await.map(drop),
        };
        written.map_err(Error::failed)?;
        metrics::written(Side::Muster);
    }
    let next = MergeBase::of(digest.as_deref());
    stored.replace(next, &parts.persistent, link.node.deadline()).await?;

    // Nothing is copied to Nacos: it has no history from which a replaced beta release could be got back. So a difference is only named.
    let grays = parts.configs.grays(&context, key).map_err(Error::failed)?;
    let in_muster = grays.iter().find(|it| it.is_beta()).map(|it| &it.md5);
    let is_left = beta.is_some_and(|(draft, _)| in_muster != Some(&md5(&draft.content)));
    link.reader.with_config(key, |state| state.is_beta_left = is_left);
    Ok(())
}
