//! Compares one configuration of both sides, and makes them equal. Its details travel with the content. A beta release is copied from
//! Nacos whenever it changes there.

use crate::merge::{MergeBase, Step, VANISHED};
use crate::nacos::configs::md5;
use crate::reader::Connection;
use crate::{Error, metrics};
use muster_admin_model::migration::Side;
use muster_config::{BETA, Expect, Gray};
use muster_model::{ConfigDraft, ConfigKey};
use std::collections::BTreeSet;

pub(crate) const START: &str = "config/";
/// In this group, Dubbo lists the applications that offer an interface. Each adds itself.
const DUBBO_MAPPINGS: &str = "mapping";

pub(crate) async fn compare(link: Connection<'_>, key: ConfigKey) {
    let compared = try_to_compare(link, &key).await;
    let difference = compared.as_ref().err().map(Error::to_string);
    link.reader.with_config(&key, |state| {
        state.outcome.set(difference, link.node.now());
        state.lack.set(compared.as_ref().err());
    });
    if compared == Ok(false) {
        link.reader.configs.lock().remove(&key);
        if let Some(grpc) = link.grpc {
            // A listener that stays does no harm.
            let _ = grpc.listen(&key, false).await;
        }
    }
}

/// Returns whether there is anything to show of the configuration. The error says what still differs.
async fn try_to_compare(link: Connection<'_>, key: &ConfigKey) -> Result<bool, Error> {
    let Connection {
        reader,
        node,
        nacos,
        grpc,
    } = link;
    if !node.may_write() {
        return Err(Error::failed("the cluster is not ready for writes"));
    }
    if let Some(grpc) = grpc
        && !reader.with_config(key, |state| state.is_listened)
    {
        grpc.listen(key, true).await?;
        reader.with_config(key, |state| state.is_listened = true);
    }
    let draft = nacos.config(key, grpc).await?;
    let (store, persistent, context) = (&node.parts.configs, &node.parts.persistent, node.context());
    let name = format!("{START}{key}");
    let base = MergeBase::read(persistent, &name);
    let entry = store.query(&context, key).map_err(Error::failed)?;
    let (own, other) = (
        entry.as_ref().map(|it| it.md5.as_str()),
        draft.as_ref().map(|it| md5(&it.content)),
    );
    let other = other.as_deref();
    let step = reader.with_config(key, |state| {
        state.md5 = other.map(str::to_owned);
        state.pending.step(base.digest.as_deref(), own, other)
    });
    let mut next = MergeBase::of(other);
    match step {
        Step::Equal if base.digest.as_deref() == other => next = base.clone(),
        Step::Equal => {}
        Step::Vanished => return Err(Error::failed(VANISHED)),
        Step::ToNacos => {
            let sent = match &entry {
                Some(entry) => nacos.publish_config(key, entry, other, grpc).await,
                None => nacos.remove_config(key).await,
            };
            reader.with_config(key, |state| state.pending.sent(own, &sent));
            return Err(Error::behind(sent));
        }
        Step::ToMuster | Step::Conflict => {
            let lost = entry.as_ref().filter(|_| step == Step::Conflict);
            let is_mapping = key.group.as_str() == DUBBO_MAPPINGS;
            let draft = match (draft, lost) {
                (Some(draft), Some(lost)) if is_mapping => Some(merged(draft, &lost.content)),
                (draft, lost) => {
                    next.lost_version = lost.map(|lost| lost.version);
                    draft
                }
            };
            let expect = entry
                .as_ref()
                .map_or(Expect::Absent, |entry| Expect::Revision(entry.revision));
            let written = match &draft {
                Some(draft) => store.publish(&context, key, draft, expect).await.map(drop),
                None => store.remove_if(&context, key, expect).await.map(drop),
            };
            written.map_err(Error::failed)?;
            metrics::written(Side::Muster);
            if step == Step::Conflict && !is_mapping {
                metrics::CONFLICTS.inc();
                tracing::warn!(config = %key, "both sides have changed a configuration, and Nacos wins");
            }
        }
    }
    let is_shown = next != MergeBase::default();
    if next != base {
        next.write(persistent, &name, node.deadline()).await?;
    }
    follow_beta(link, key).await?;
    Ok(is_shown)
}

/// Returns a list of applications with those of `other` added.
fn merged(mut draft: ConfigDraft, other: &str) -> ConfigDraft {
    let apps: BTreeSet<_> = draft
        .content
        .split(',')
        .chain(other.split(','))
        .map(str::trim)
        .collect();
    draft.content = apps.into_iter().collect::<Vec<_>>().join(",");
    draft
}

async fn follow_beta(link: Connection<'_>, key: &ConfigKey) -> Result<(), Error> {
    let beta = link.nacos.beta(key).await?;
    let (parts, context, name) = (&link.node.parts, link.node.context(), format!("beta/{key}"));
    let digest = beta
        .as_ref()
        .map(|(draft, addresses)| md5(&format!("{addresses} {}", draft.content)));
    if MergeBase::read(&parts.persistent, &name).digest == digest {
        return Ok(());
    }
    let written = match &beta {
        Some((draft, addresses)) => {
            let gray = Gray::beta(addresses).map_err(Error::failed)?;
            parts
                .configs
                .publish_gray(&context, key, &gray, draft, Expect::Any)
                .await
                .map(drop)
        }
        None => parts.configs.end_gray(&context, key, BETA).await.map(drop),
    };
    written.map_err(Error::failed)?;
    metrics::written(Side::Muster);
    MergeBase::of(digest.as_deref())
        .write(&parts.persistent, &name, context.deadline)
        .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn applications_that_add_themselves_to_a_mapping_on_different_sides_both_stay() {
        let draft = ConfigDraft {
            content: "orders,stock".to_owned(),
            ..ConfigDraft::default()
        };
        assert_eq!(merged(draft, "orders,prices").content, "orders,prices,stock");
    }
}
