//! Requests of the link with another registry, and what its copies mean for registrations and edits.

use crate::copies::Copies;
use crate::{Context, Error, Naming};
use muster_model::{Editor, Instance, InstanceEdit, InstanceKey, Kind, MetadataEdit, Origin, ServiceKey};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The editor of changes that operators have made at the other registry.
const EDITOR: &str = "an operator of Nacos";

fn find<'c>(copies: &'c [Arc<Instance>], key: &InstanceKey) -> Option<&'c Arc<Instance>> {
    let at = copies.binary_search_by(|copy| copy.key.cmp(key)).ok()?;
    Some(&copies[at])
}

/// Returns what operators have changed at the other registry, which lists only the result.
///
/// Unless the client was asked to move, a new release may have started at the address. Then only what a release hardly changes
/// counts as an edit: a disabled state, the weight, and additional metadata.
fn edits(copy: &Instance, registered: &Instance) -> InstanceEdit {
    let is_same_process = copy.origin() == Origin::Moving;
    let only_adds = (registered.metadata.iter()).all(|(key, value)| copy.metadata.get(key) == Some(value));
    InstanceEdit {
        enabled: (is_same_process || !copy.enabled).then_some(copy.enabled),
        weight: Some(copy.weight),
        metadata: (is_same_process || only_adds).then(|| MetadataEdit::Replace(copy.metadata.clone())),
        ..InstanceEdit::default()
    }
}

impl Naming {
    /// Says whether the cluster has a link. Only then can clients change sides.
    pub fn set_linked(&self, is_linked: bool) {
        self.model().remote.is_linked.store(is_linked, Ordering::Relaxed);
    }

    pub fn is_linked(&self) -> bool {
        self.model().remote.is_linked.load(Ordering::Relaxed)
    }

    /// Replaces the copies of a service on this node. Each has the origin [`Origin::Nacos`] or [`Origin::Moving`].
    pub fn set_copies(&self, service: &ServiceKey, copies: Vec<Arc<Instance>>) {
        self.model().remote.copies.set(service, copies);
        self.model().mark(service, None);
    }

    /// Checks that a client could register this instance.
    ///
    /// # Errors
    /// [`Error::Timings`], [`Error::MetadataTooLong`], [`Error::KindMismatch`], [`Error::Name`], [`Error::Full`].
    pub fn check_registration(&self, service: &ServiceKey, instance: &Instance) -> Result<(), Error> {
        self.config().check_instance(instance)?;
        // The copy of an ephemeral instance is not stored, so it can stand beside either kind.
        if instance.kind == Kind::Persistent {
            self.refuse_other_kind(service, Kind::Persistent)?;
        }
        self.check_name(service)?;
        self.model().room_for(service)
    }

    /// Returns `instance` with the edits of its copy, if its client arrives from the other registry and there are any.
    pub(crate) fn with_edits_of_copy(&self, service: &ServiceKey, instance: &Instance) -> Option<Instance> {
        let copies = self.model().remote.copies.of(service)?;
        let copy = find(&copies, &instance.key).filter(|copy| copy.healthy)?;
        if self.ephemeral().instance(service, &instance.key).is_some() {
            return None;
        }
        let by = Editor {
            name: EDITOR.into(),
            at_ms: self.model().hybrid.now_ms(),
        };
        let edit = InstanceEdit {
            by: Some(by),
            ..edits(copy, instance)
        };
        Some(edit.apply(instance)).filter(|edited| edited != instance)
    }

    /// Applies what an operator of the other registry has changed at the copy of an instance of this cluster.
    ///
    /// # Errors
    /// [`Error::InstanceNotFound`], [`Error::MetadataTooLong`], [`Error::Timings`].
    pub fn take_edit_of_copy(&self, context: &Context, service: &ServiceKey, copy: &Instance) -> Result<(), Error> {
        self.check_registration(service, &copy.with_origin(Origin::Nacos))?;
        let edit = InstanceEdit {
            enabled: Some(copy.enabled),
            weight: Some(copy.weight),
            metadata: Some(MetadataEdit::Replace(copy.metadata.clone())),
            by: Some(Editor {
                name: EDITOR.into(),
                ..self.editor(context)
            }),
            ..InstanceEdit::default()
        };
        let edited = self.ephemeral().edit(service, &copy.key, edit)?;
        self.remember_request(context, muster_model::ChangeCause::Edit, edited);
        Ok(())
    }

    /// Refuses a change of a copy. Most callers of the instance may still use the other registry, and would not learn of it.
    pub(crate) fn refuse_copy(&self, service: &ServiceKey, key: &InstanceKey) -> Result<(), Error> {
        let (model, has) = (self.model(), |copies: &Copies| {
            copies
                .of(service)
                .is_some_and(|all| all.iter().any(|copy| copy.key.is_same_address(key)))
        });
        if !has(&model.remote.copies) && !model.remote.failover.sites.load().iter().any(|site| has(&site.copies)) {
            return Ok(());
        }
        let snapshot = model.snapshot(service);
        let listed = snapshot.instances.iter().filter(|it| it.key.is_same_address(key));
        let home = listed
            .min_by_key(|instance| instance.is_copy())
            .filter(|instance| instance.is_copy());
        let home = home.map(|copy| {
            copy.site()
                .map_or("Nacos".to_owned(), |name| format!("the site {name}"))
        });
        home.map_or(Ok(()), |home| {
            Err(Error::Copy {
                service: service.clone(),
                key: key.clone(),
                home,
            })
        })
    }
}
