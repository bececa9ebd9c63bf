//! Requests of operators: muster's own HTTP API.

use crate::answers::{
    Changes, ClusterDetail, ClusterStatus, EditedInstances, Explanation, Found, InstanceDetail, MemberReport,
    ServiceDetail, ServicePage, ServiceSummary,
};
use crate::client::Client;
use crate::error::Error;
use crate::naming::{content_parameters, grouped_name, key_parameters, metadata_json};
use crate::servers::{Repeat, SERVER_STATE, ServerState};
use hyper::Method;
use muster_admin_model::envelopes::{Instances, NewLeader, NewLevel};
use muster_model::{
    GroupName, Instance, InstanceKey, Kind, Member, MemberId, Metadata, NamespaceId, ServiceKey, Weight,
};
use std::collections::BTreeMap;
use std::time::Duration;

const CLUSTER: &str = "/v3/admin/muster/cluster";
const MEMBERS: &str = "/v3/admin/muster/cluster/members";
const GIVE_UP_WRITES: &str = "/v3/admin/muster/cluster/give-up-writes";
const TRANSFER: &str = "/v3/admin/muster/cluster/transfer-leader";
const BALANCE: &str = "/v3/admin/muster/cluster/balance";
const TRY_WRITE: &str = "/v3/admin/muster/cluster/try-write";
const MEMBER_REPORT: &str = "/v3/admin/muster/member/report";
const FINISH_UPGRADE: &str = "/v3/admin/muster/cluster/finish-upgrade";
const SERVICES: &str = "/v3/admin/muster/services";
const SERVICE: &str = "/v3/admin/muster/service";
const INSTANCES: &str = "/v3/admin/muster/instances";
const INSTANCE: &str = "/v3/admin/muster/instance";
/// Unlike the calls for clients, this is in the audit.
const REGISTRATION: &str = "/v3/admin/ns/instance";
const ADDRESS: &str = "/v3/admin/muster/address";
const SUBSCRIBERS: &str = "/v3/admin/muster/subscribers";
const SWITCHES: &str = "/v1/ns/operator/switches";
const SERVICE_CLUSTER: &str = "/v1/ns/cluster";
const METRICS: &str = "/actuator/prometheus";
const CHANGES: &str = "/v3/admin/muster/changes";

/// A new member first copies the log. Servers wait up to 60 s for that.
const MEMBER_CHANGE_TIMEOUT: Duration = Duration::from_secs(65);

/// A change of the members of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberChange {
    /// Adds a member, which first copies the log.
    Add(Member),
    /// Removes a member.
    Remove(MemberId),
}

/// A change of instances by an operator. `None` keeps a value.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct InstanceChange {
    /// Whether to undo all earlier edits by operators before this change is applied.
    pub reset: bool,
    /// Whether clients see the instances.
    pub enabled: Option<bool>,
    /// The share of requests, relative to the other instances.
    pub weight: Option<Weight>,
    /// Pairs that are merged over the metadata.
    pub metadata: Option<Metadata>,
}

pub(crate) fn of_service(service: &ServiceKey) -> Vec<(&'static str, String)> {
    vec![
        ("namespaceId", service.namespace().to_string()),
        ("groupName", service.group().to_string()),
        ("serviceName", service.name().to_string()),
    ]
}

pub(crate) fn named(addresses: &[InstanceKey]) -> Option<(&'static str, String)> {
    let texts: Vec<_> = addresses.iter().map(InstanceKey::to_string).collect();
    (!texts.is_empty()).then(|| ("addresses", texts.join(",")))
}

impl Client {
    /// Returns the state of the cluster as one of its servers sees it.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn cluster_status(&self) -> Result<ClusterStatus, Error> {
        self.get(CLUSTER, &[]).await?.json()
    }

    /// Returns the registrations that the members have refused in the last hour.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn refused_registrations(&self) -> Result<crate::refusals::RefusedRegistrations, Error> {
        self.get("/v3/admin/muster/refusals", &[]).await?.json()
    }

    /// Returns the state of the watch of Kubernetes pods at the server that answers.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn pods(&self) -> Result<crate::pods::PodsStatus, Error> {
        self.get("/v3/admin/muster/pods", &[]).await?.json()
    }

    /// As [`Client::pods`], for any member. It needs the permission to read the admin API.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn pods_of(&self, member: u64) -> Result<crate::pods::PodsStatus, Error> {
        let parameters = [("member", member.to_string())];
        self.get("/v3/admin/muster/member/pods", &parameters).await?.json()
    }

    /// Returns the version of the server that answers. Any user may ask.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn server_version(&self) -> Result<String, Error> {
        Ok(self.get(SERVER_STATE, &[]).await?.json::<ServerState>()?.version)
    }

    /// Returns the metrics of a server in Prometheus's text format.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn metrics(&self) -> Result<String, Error> {
        let answer = self.get(METRICS, &[]).await?;
        Ok(String::from_utf8_lossy(&answer.body).into_owned())
    }

    /// Adds the members of the cluster to the servers of this client, so that it continues when the configured ones
    /// fail. Does nothing if it has asked less than a minute ago, or if the server does not tell its members, as Nacos
    /// does not.
    pub async fn learn_members(&self) {
        if !self.servers.should_learn() {
            return;
        }
        if let Ok(status) = self.cluster_status().await {
            let members = status.members.into_iter().map(|member| member.client_address);
            self.servers.learn(members);
        }
    }

    /// Adds or removes a member, and waits until that is done.
    ///
    /// # Errors
    /// [`Error::Refused`] with the reason, or [`Error::OutcomeUnknown`] if the change may still happen. It is safe to
    /// repeat the call.
    pub async fn change_members(&self, change: &MemberChange) -> Result<(), Error> {
        let (method, parameters) = match change {
            MemberChange::Add(member) => (
                Method::POST,
                vec![
                    ("id", member.id.to_string()),
                    ("client_address", member.client_address.clone()),
                    ("peer_address", member.peer_address.clone()),
                ],
            ),
            MemberChange::Remove(id) => (Method::DELETE, vec![("id", id.to_string())]),
        };
        self.call_with_timeout(method, MEMBERS, &parameters, Repeat::IfNotDone, MEMBER_CHANGE_TIMEOUT)
            .await
            .map(drop)
    }

    /// Returns the switches and their values, with Nacos's names.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn switches(&self) -> Result<BTreeMap<String, serde_json::Value>, Error> {
        self.get(SWITCHES, &[]).await?.json()
    }

    /// Sets a switch on all members. The value `null` sets it back to its default.
    ///
    /// # Errors
    /// [`Error::Refused`] with status 400 if the switch or the value is wrong.
    pub async fn set_switch(&self, entry: &str, value: &str) -> Result<(), Error> {
        let parameters = [("entry", entry.to_owned()), ("value", value.to_owned())];
        let set = self.call(Method::PUT, SWITCHES, &parameters, Repeat::Harmless);
        set.await.map(drop)
    }

    /// Transfers leadership to `to`, or to the most up-to-date other member. Returns the new leader.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn transfer_leader(&self, to: Option<MemberId>) -> Result<MemberId, Error> {
        let parameters: Vec<_> = to.iter().map(|id| ("to", id.to_string())).collect();
        let answer = self
            .call(Method::POST, TRANSFER, &parameters, Repeat::IfNotDone)
            .await?;
        Ok(MemberId(answer.json::<NewLeader>()?.leader))
    }

    /// Gives up the acknowledged writes that no running member has, so that these members can elect a leader. Some of them restart.
    ///
    /// # Errors
    /// [`Error::Refused`] with status 409 if no election waits for such writes.
    pub async fn give_up_writes(&self) -> Result<(), Error> {
        let given_up = self.call(Method::POST, GIVE_UP_WRITES, &[], Repeat::IfNotDone);
        given_up.await.map(drop)
    }

    /// Tests whether persistent writes work: the called node makes a write that changes no data.
    ///
    /// # Errors
    /// The [`Error`] that a real write would get.
    pub async fn try_write(&self) -> Result<(), Error> {
        self.call(Method::POST, TRY_WRITE, &[], Repeat::IfNotDone)
            .await
            .map(drop)
    }

    /// Lets a member [try a write](Client::try_write) for 1.5 s, and returns its state and its metrics. The server that answers asks that
    /// member. Without `member`, the server reports about itself.
    ///
    /// # Errors
    /// [`Error::Refused`] with status 409 if the member does not answer that server.
    pub async fn member_report(&self, member: Option<u64>) -> Result<MemberReport, Error> {
        let mut parameters = vec![("quick", true.to_string())];
        parameters.extend(member.map(|id| ("member", id.to_string())));
        self.call(Method::POST, MEMBER_REPORT, &parameters, Repeat::Harmless)
            .await?
            .json()
    }

    /// Rebalances the gRPC connections: the members ask clients to reconnect until all members have about the same number of connections.
    /// Returns without waiting for the clients.
    ///
    /// # Errors
    /// [`Error`], for example during a migration.
    pub async fn balance_connections(&self) -> Result<(), Error> {
        self.call(Method::POST, BALANCE, &[], Repeat::IfNotDone).await.map(drop)
    }

    /// Raises the feature level of the cluster to that of the called node, and returns it. Afterwards no member can go back to an
    /// older binary.
    ///
    /// # Errors
    /// [`Error`], for example if a member runs an older binary or does not answer.
    pub async fn finish_upgrade(&self) -> Result<u32, Error> {
        let answer = self.call(Method::POST, FINISH_UPGRADE, &[], Repeat::IfNotDone).await?;
        Ok(answer.json::<NewLevel>()?.level)
    }

    /// Returns one page of the services of a namespace, in all groups or in one.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn services(
        &self,
        namespace: &NamespaceId,
        group: Option<&GroupName>,
        page: u64,
        page_size: u64,
    ) -> Result<ServicePage, Error> {
        let mut parameters = vec![
            ("namespaceId", namespace.to_string()),
            ("pageNo", page.to_string()),
            ("pageSize", page_size.to_string()),
        ];
        if let Some(group) = group {
            parameters.push(("groupName", group.to_string()));
        }
        self.get(SERVICES, &parameters).await?.json()
    }

    /// Returns at most `count` services of a namespace that follow `after`, in the order of [`Client::services`]. Unlike paging by page
    /// number, this skips no service if other services are deleted between two calls.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn services_after(
        &self,
        namespace: &NamespaceId,
        after: Option<&ServiceKey>,
        count: u64,
    ) -> Result<Vec<ServiceSummary>, Error> {
        let mut parameters = vec![("namespaceId", namespace.to_string()), ("pageSize", count.to_string())];
        parameters.extend(after.map(|service| ("after", grouped_name(service))));
        let answer = self.get(SERVICES, &parameters).await?;
        Ok(answer.json::<ServicePage>()?.services)
    }

    /// Sets the health check and the metadata of a cluster of a service.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn set_cluster(&self, service: &ServiceKey, cluster: &ClusterDetail) -> Result<(), Error> {
        let metadata = cluster.metadata.clone().into_iter().collect();
        let parameters = [
            ("namespaceId", service.namespace().to_string()),
            ("serviceName", grouped_name(service)),
            ("clusterName", cluster.name.clone()),
            ("checkPort", cluster.check_port.to_string()),
            ("useInstancePort4Check", cluster.use_instance_port.to_string()),
            ("healthChecker", cluster.checker.to_string()),
            ("metadata", metadata_json(&metadata)),
        ];
        let set = self.call(Method::PUT, SERVICE_CLUSTER, &parameters, Repeat::Harmless);
        set.await.map(drop)
    }

    /// Returns settings and instances of a service.
    ///
    /// # Errors
    /// [`Error::Refused`] with status 404 if it does not exist.
    pub async fn service(&self, service: &ServiceKey) -> Result<ServiceDetail, Error> {
        self.get(SERVICE, &of_service(service)).await?.json()
    }

    /// Registers a persistent instance, or replaces it. Unlike [`Client::register`], this call records the user in the audit log.
    ///
    /// # Errors
    /// [`Error`]. It is safe to repeat the call.
    pub async fn add_instance(&self, service: &ServiceKey, instance: &Instance) -> Result<(), Error> {
        let mut parameters = of_service(service);
        parameters.extend(key_parameters(&instance.key, instance.kind));
        parameters.extend(content_parameters(instance));
        let added = self.call(Method::POST, REGISTRATION, &parameters, Repeat::Harmless);
        added.await.map(drop)
    }

    /// Deregisters an instance of any kind. Unlike [`Client::deregister`], this call records the user in the audit log.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn remove_instance(&self, service: &ServiceKey, key: &InstanceKey, kind: Kind) -> Result<(), Error> {
        let mut parameters = of_service(service);
        parameters.extend(key_parameters(key, kind));
        let removed = self.call(Method::DELETE, REGISTRATION, &parameters, Repeat::Harmless);
        removed.await.map(drop)
    }

    /// Changes the instances of a service at `addresses`, or all its instances if `addresses` is empty. With `dry_run`, returns the result
    /// without changing anything.
    ///
    /// # Errors
    /// [`Error::Refused`] with status 404 if the service or an instance does not exist. Nothing is changed then.
    pub async fn edit_instances(
        &self,
        service: &ServiceKey,
        addresses: &[InstanceKey],
        change: &InstanceChange,
        dry_run: bool,
    ) -> Result<EditedInstances, Error> {
        let mut parameters = of_service(service);
        parameters.extend([("reset", change.reset.to_string()), ("dryRun", dry_run.to_string())]);
        parameters.extend(named(addresses));
        let texts = [
            ("enabled", change.enabled.map(|enabled| enabled.to_string())),
            ("weight", change.weight.map(|weight| weight.get().to_string())),
            ("metadata", change.metadata.as_ref().map(metadata_json)),
        ];
        parameters.extend(texts.into_iter().filter_map(|(name, text)| Some((name, text?))));
        let answer = self.call(Method::PUT, INSTANCES, &parameters, Repeat::Harmless);
        answer.await?.json()
    }

    /// Says whether clients use an instance, and why.
    ///
    /// # Errors
    /// [`Error::Refused`] with status 404 if it does not exist.
    pub async fn explain(&self, service: &ServiceKey, address: &InstanceKey) -> Result<Explanation, Error> {
        let mut parameters = of_service(service);
        parameters.push(("address", address.to_string()));
        self.get(INSTANCE, &parameters).await?.json()
    }

    /// Returns the instances at `host`, which is a host or `host:port`, in all namespaces.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn find(&self, host: &str) -> Result<Found, Error> {
        self.get(ADDRESS, &[("host", host.to_owned())]).await?.json()
    }

    /// Returns the subscribers of a service on each member, and tells which UDP subscribers only poll because of the size of their list.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn subscribers(&self, service: &ServiceKey) -> Result<crate::pushes::SubscriberStates, Error> {
        self.get(SUBSCRIBERS, &of_service(service)).await?.json()
    }

    /// Returns the latest changes of instances in a namespace, in all groups or in one, `count` at most.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn changes(
        &self,
        namespace: &NamespaceId,
        group: Option<&GroupName>,
        count: u32,
    ) -> Result<Changes, Error> {
        let mut parameters = vec![("namespaceId", namespace.to_string()), ("count", count.to_string())];
        parameters.extend(group.map(|group| ("groupName", group.to_string())));
        self.get(CHANGES, &parameters).await?.json()
    }

    /// Returns the latest changes of the instances of a service, `count` at most.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn changes_of(&self, service: &ServiceKey, count: u32) -> Result<Changes, Error> {
        let mut parameters = of_service(service);
        parameters.push(("count", count.to_string()));
        self.get(CHANGES, &parameters).await?.json()
    }

    /// Returns all instances of a service, including disabled ones. The list is empty if the service does not exist.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn instances(&self, service: &ServiceKey) -> Result<Vec<InstanceDetail>, Error> {
        let answer = self.get(INSTANCES, &of_service(service)).await?;
        Ok(answer.json::<Instances>()?.instances)
    }
}
