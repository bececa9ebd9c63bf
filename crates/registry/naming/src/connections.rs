//! Clients with an open connection. The connection is the lease of the instances that it publishes.

use crate::metrics::REQUESTS;
use crate::{Context, Error, Naming, ServiceEventStream};
use muster_ephemeral::Ending;
use muster_model::{ChangeCause, ConnectionId, Instance, InstanceKey, Kind, Resource, ServiceKey};
use std::collections::HashSet;
use std::sync::Arc;

impl Naming {
    /// Replaces the list of instances that a connection publishes for a service.
    ///
    /// The instances stay listed as long as the connection lives. An instance that a later call leaves out is deregistered,
    /// as by [`Naming::withdraw`].
    ///
    /// # Errors
    /// Those of [`Naming::register`]. If one instance is refused, none is published.
    pub fn publish(
        &self,
        context: &Context,
        connection: ConnectionId,
        service: &ServiceKey,
        instances: Vec<Instance>,
    ) -> Result<(), Error> {
        let checked = self.check_write(context, Resource::Service(service));
        let answer = checked.and_then(|()| self.replace_list(context, connection, service, instances));
        REQUESTS.publish.count(answer)
    }

    fn replace_list(
        &self,
        context: &Context,
        connection: ConnectionId,
        service: &ServiceKey,
        mut instances: Vec<Instance>,
    ) -> Result<(), Error> {
        for instance in &mut instances {
            crate::withheld::drop_note(&mut instance.metadata);
            self.config().check_instance(instance)?;
        }
        // An empty list is always accepted, even if the service has persistent instances by now.
        if !instances.is_empty() {
            self.refuse_other_kind(service, Kind::Ephemeral)?;
            self.admit(service)?;
        }
        let mut edited = None;
        for (at, instance) in instances.iter().enumerate() {
            if let Some(instance) = self.with_edits_of_copy(service, instance) {
                edited.get_or_insert_with(|| instances.clone())[at] = instance;
            }
        }
        // The edits come first, so that no subscriber sees a disabled instance. They outlast the client's own list.
        if let Some(edited) = edited {
            let changed = self.ephemeral().publish(connection, service, edited)?;
            self.remember_request(context, ChangeCause::Request, changed);
        }
        let changed = self.ephemeral().publish(connection, service, instances)?;
        self.remember_request(context, ChangeCause::Request, changed);
        Ok(())
    }

    /// Deregisters all instances that a connection publishes for a service, at the request of its client.
    ///
    /// An address stays listed while another living connection publishes it. If the connection publishes nothing for the service,
    /// `named` is removed, unless a living connection publishes it.
    ///
    /// For connections that end, see [`Naming::connection_ended`] and [`Naming::connection_left`].
    ///
    /// # Errors
    /// [`Error::Denied`].
    pub fn withdraw(
        &self,
        context: &Context,
        connection: ConnectionId,
        service: &ServiceKey,
        named: &InstanceKey,
    ) -> Result<(), Error> {
        let checked = self.check_write(context, Resource::Service(service));
        let answer = checked.map(|()| self.ephemeral().withdraw(connection, service, named));
        let removed = REQUESTS.withdraw.count(answer)?;
        self.remember_request(context, ChangeCause::Request, removed);
        Ok(())
    }

    /// Ends the subscriptions of a connection that is gone, and its instances as `ending` says.
    ///
    /// While this node drains, the instances stay listed: their client is about to connect to another node. A connection with
    /// many instances does not block the caller; most of them are removed after this function has returned.
    pub fn connection_ended(&self, connection: ConnectionId, ending: Ending) {
        // End the subscriptions first, so that the connection is not pushed its own removal.
        self.push().end(connection);
        self.ephemeral().end(connection, ending);
    }

    /// Ends the subscriptions and instances of a connection that stays open but is not used for naming any more. It may
    /// publish and subscribe again later.
    pub fn connection_left(&self, connection: ConnectionId) {
        self.push().end(connection);
        self.ephemeral().leave(connection);
    }

    /// Marks the instances of a connection as unhealthy because its client does not answer, or with `answers` as its client has
    /// published them. They stay listed until the connection ends. Returns how many have changed.
    pub async fn set_answering(&self, connection: ConnectionId, answers: bool) -> usize {
        self.ephemeral().set_answering(connection, answers).await
    }

    /// Waits until a newer registration takes over instances of some connections of this node, and returns those connections.
    /// Only one caller may use this.
    ///
    /// Usually the client has reconnected and its old connection is broken without having been closed. Check at once
    /// whether each of them is alive, and then call [`Naming::connection_lives`] or end it.
    pub async fn superseded_connections(&self) -> HashSet<ConnectionId> {
        self.ephemeral().superseded().await
    }

    /// Records that the client of a superseded connection has answered. Its instances stay when the newer connection deregisters them.
    pub fn connection_lives(&self, connection: ConnectionId) {
        self.ephemeral().confirm(connection);
    }

    /// Ends the subscription of a connection to a service. Returns whether there was one. This needs no permission.
    pub fn unsubscribe(&self, connection: ConnectionId, service: &ServiceKey) -> bool {
        REQUESTS.unsubscribe.ok.inc();
        self.push().unsubscribe(service, connection)
    }

    /// Returns the instances that a connection publishes, by service. Services that the caller may not read are left out.
    pub fn published_by(&self, context: &Context, connection: ConnectionId) -> Vec<(ServiceKey, Vec<Arc<Instance>>)> {
        let (mut published, visible) = (self.ephemeral().published_by(connection), self.visible(context));
        published.retain(|(service, _)| visible.contains(service));
        published
    }

    /// Returns a stream of the services that appear in the list of services or disappear from it. It may start with changes
    /// from a moment before the call.
    ///
    /// It contains all services. The caller must leave out those that are not [visible](Naming::visible) to its client.
    pub fn watch_services(&self) -> ServiceEventStream {
        self.model().feeds.events.subscribe(self.shutdown().clone())
    }
}
