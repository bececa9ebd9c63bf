//! Writes registrations to the naming service, renews and removes them. Moves instances between an address and their spare one.

use crate::address::differ_in_secure_port;
use crate::answer::Refusal;
use crate::calls::{Eureka, Request, edited};
use crate::details::Details;
use crate::entry::Entry;
use crate::placing::{self, PlacedInstance};
use crate::registration::Registration;
use crate::snapshot::Snapshot;
use muster_model::{Action, InstanceEdit, Kind, Resource};
use muster_naming::{Beat, BeatAnswer, Error};

impl Eureka {
    /// Registers the instance of a client.
    pub(crate) async fn add(&self, request: &Request<'_>, registration: Registration) -> Result<(), Refusal> {
        let secure = registration.details.secure_port.enabled;
        let added = secure.then(|| (registration.app.clone(), registration.details.clone()));
        {
            let _placing = self.placing.lock().await;
            self.put(request, registration, &self.registry.current()).await?;
        }
        if let Some((app, details)) = added {
            // Another id has the same plain port, so that cannot be its own.
            let is_at_plain_port = |other: &Entry| {
                differ_in_secure_port(&other.details, &details) && other.instance.key.port == details.port.number
            };
            self.move_first(request, &app, is_at_plain_port).await;
        }
        Ok(())
    }

    /// Registers an instance beside those in `snapshot`.
    pub(crate) async fn put(
        &self,
        request: &Request<'_>,
        registration: Registration,
        snapshot: &Snapshot,
    ) -> Result<(), Refusal> {
        // Otherwise, whoever may register one service could get the requests for any other.
        for service in placing::other_services(&registration) {
            request.check(Action::Write, Resource::ServiceInAnyCase(&service))?;
        }
        let placed = placing::place(registration, snapshot)?;
        write(request, placed).await.map_err(Refusal::of_content)
    }

    /// Removes an instance. A standby gets its address.
    pub(crate) async fn remove(&self, request: &Request<'_>, entry: &Entry) -> Result<(), Refusal> {
        let (naming, context) = (request.naming, request.context);
        let left = naming.deregister(context, &entry.service, &entry.instance.key, Kind::Ephemeral);
        left.await?.ok_or(Refusal::NotFound)?;
        // A move begins a new lease, so a standby that has missed a heartbeat stays where it is.
        let is_next = |other: &Entry| {
            let interval_ms = u64::from(other.details.interval_s) * 1_000;
            let lease = || naming.lease(context, &other.service, &other.instance.key);
            other.is_standby
                && other.details.place() == entry.details.place()
                && matches!(lease(), Ok(Some(lease)) if lease.idle_ms <= interval_ms)
        };
        if !entry.is_standby {
            self.move_first(request, &entry.app, is_next).await;
        }
        Ok(())
    }

    /// As [`renew`]. A standby also takes its address, if that has become free.
    pub(crate) async fn renew_lease(
        &self,
        request: &Request<'_>,
        entry: &Entry,
        is_elsewhere: bool,
    ) -> Result<bool, Refusal> {
        if !renew(request, entry, is_elsewhere).await? {
            return Ok(false);
        }
        if entry.is_standby {
            let is_this = |other: &Entry| other.is_standby && other.details.id == entry.details.id;
            Box::pin(self.move_first(request, &entry.app, is_this)).await;
        }
        Ok(true)
    }

    /// Moves the first instance of an Eureka client that `is_meant` accepts to the address that it wants, if that is free.
    async fn move_first(&self, request: &Request<'_>, app: &str, is_meant: impl Fn(&Entry) -> bool) {
        let _placing = self.placing.lock().await;
        let snapshot = self.registry.current();
        let known = snapshot.app(app);
        let meant = known.iter().find(|entry| entry.is_own && is_meant(entry));
        if let Some(entry) = meant.filter(|entry| placing::can_move(entry, known))
            && let Err(refusal) = self.put(request, placing::registration_of(entry), &snapshot).await
        {
            // The request itself has succeeded, and Eureka clients still see the instance.
            tracing::debug!(app, id = entry.details.id, %refusal, "cannot move an instance to its address");
        }
    }
}

async fn write(request: &Request<'_>, placed: PlacedInstance) -> Result<(), Error> {
    let (naming, context, service) = (request.naming, request.context, &placed.service);
    // The standby comes first, so that its id is never missing.
    let spare = placed.displaced.as_ref().map(|standby| standby.key.clone());
    if let Some(standby) = placed.displaced {
        naming.register(context, service, standby).await?;
    }
    let key = placed.instance.key.clone();
    let registered = match &placed.left {
        None => naming.register(context, service, placed.instance).await,
        Some((old_service, old_key)) => {
            let moved = naming.register_moved(context, service, placed.instance, (old_service, old_key));
            moved.await
        }
    };
    if let (Err(_), Some(spare)) = (&registered, spare) {
        naming.deregister(context, service, &spare, Kind::Ephemeral).await?;
    }
    registered?;
    if let Some(reset) = placed.reset {
        naming
            .edit(context, service, &key, Some(Kind::Ephemeral), reset)
            .await?;
    }
    Ok(())
}

/// Renews the lease of an instance. Returns whether it is still known. `is_elsewhere`: the client has sent the heartbeat to an Eureka
/// server outside of this cluster.
pub(crate) async fn renew(request: &Request<'_>, entry: &Entry, is_elsewhere: bool) -> Result<bool, Refusal> {
    let beat = Beat::Light(entry.instance.key.clone());
    let answer = request.naming.beat(request.context, &entry.service, beat)?;
    let is_known = matches!(answer, BeatAnswer::Renewed { .. });
    if is_known && entry.details.is_elsewhere != is_elsewhere {
        // Boxed, because it is rare and large.
        Box::pin(note_server(request, entry, is_elsewhere)).await?;
    }
    Ok(is_known)
}

/// Notes that a client has moved between this cluster and an Eureka server.
async fn note_server(request: &Request<'_>, entry: &Entry, is_elsewhere: bool) -> Result<(), Refusal> {
    let details = Details {
        is_elsewhere,
        ..entry.details.clone()
    };
    let edit = InstanceEdit {
        attachment: Some(details.attachment().into()),
        ..InstanceEdit::default()
    };
    match edited(request, entry, edit).await {
        // The client has registered again in the meantime. Its next heartbeat finds the new entry.
        Ok(_) | Err(Refusal::Naming(Error::InstanceNotFound { .. })) => Ok(()),
        Err(refusal) => Err(refusal),
    }
}
