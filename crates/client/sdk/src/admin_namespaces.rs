//! Lists, creates and deletes namespaces.

use crate::answers::NamespaceRow;
use crate::client::Client;
use crate::error::Error;
use crate::servers::Repeat;
use hyper::Method;
use muster_model::NamespaceId;
use serde::{Deserialize, Serialize};

const NAMESPACES: &str = "/v1/console/namespaces";
/// Unlike v1, it says why it refuses a change.
const NAMESPACE: &str = "/v2/console/namespace";

/// A namespace, with what the caller may read in it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct NamespaceSummary {
    /// Its id, with which clients name it.
    pub id: String,
    /// The name that consoles show.
    pub name: String,
    /// `None` if nobody has created the namespace. It exists because it contains something, or is `public`.
    pub description: Option<String>,
    /// The number of its services.
    pub services: u64,
    /// The number of its configurations.
    pub configurations: u64,
}

#[derive(Deserialize)]
struct Namespaces {
    data: Vec<NamespaceJson>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct NamespaceJson {
    namespace: String,
    namespace_show_name: String,
    namespace_desc: Option<String>,
    #[serde(default)]
    service_count: u64,
}

impl NamespaceJson {
    fn id(&self) -> String {
        // The id of `public` is empty in this API.
        match self.namespace.is_empty() {
            true => NamespaceId::public().to_string(),
            false => self.namespace.clone(),
        }
    }
}

impl Client {
    /// Returns all namespaces.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn namespaces(&self) -> Result<Vec<NamespaceRow>, Error> {
        let all: Namespaces = self.get(NAMESPACES, &[]).await?.json()?;
        let row = |json: NamespaceJson| NamespaceRow {
            id: json.id(),
            name: json.namespace_show_name,
            description: json.namespace_desc,
        };
        Ok(all.data.into_iter().map(row).collect())
    }

    /// Returns all namespaces with their sizes, also those that nobody has created and that have only configurations.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn namespace_summaries(&self) -> Result<Vec<NamespaceSummary>, Error> {
        let listed: Namespaces = self.get(NAMESPACES, &[]).await?.json()?;
        let mut counts = self.config_counts().await?.namespaces;
        let summary = |json: NamespaceJson| NamespaceSummary {
            id: json.id(),
            configurations: counts.remove(&json.id()).unwrap_or(0),
            name: json.namespace_show_name,
            description: json.namespace_desc,
            services: json.service_count,
        };
        let mut all: Vec<_> = listed.data.into_iter().map(summary).collect();
        all.extend(counts.into_iter().map(|(id, configurations)| NamespaceSummary {
            name: id.clone(),
            id,
            configurations,
            ..NamespaceSummary::default()
        }));
        Ok(all)
    }

    /// Creates a namespace. It may contain services and configurations already.
    ///
    /// # Errors
    /// [`Error::Refused`] if somebody has created it before, or if the name is not allowed.
    pub async fn create_namespace(&self, id: &NamespaceId, name: &str, description: &str) -> Result<(), Error> {
        let parameters = [
            ("namespaceId", id.to_string()),
            ("namespaceName", name.to_owned()),
            ("namespaceDesc", description.to_owned()),
        ];
        let created = self.call(Method::POST, NAMESPACE, &parameters, Repeat::IfNotDone);
        created.await.map(drop)
    }

    /// Deletes the name and the description of a namespace. Its services and configurations stay.
    ///
    /// # Errors
    /// [`Error::Refused`] if nobody has created it.
    pub async fn delete_namespace(&self, id: &NamespaceId) -> Result<(), Error> {
        let parameters = [("namespaceId", id.to_string())];
        let deleted = self.call(Method::DELETE, NAMESPACE, &parameters, Repeat::IfNotDone);
        deleted.await.map(drop)
    }

    /// Creates a namespace, or replaces its name and description.
    ///
    /// # Errors
    /// [`Error::BadAnswer`] if the server does not accept the id or the name.
    pub async fn save_namespace(&self, id: &str, name: &str, description: &str) -> Result<(), Error> {
        let description = ("namespaceDesc", description.to_owned());
        let new = [
            ("customNamespaceId", id.to_owned()),
            ("namespaceName", name.to_owned()),
            description.clone(),
        ];
        let created = self.call(Method::POST, NAMESPACES, &new, Repeat::Harmless).await?;
        if created.json()? {
            return Ok(());
        }
        let known = [
            ("namespace", id.to_owned()),
            ("namespaceShowName", name.to_owned()),
            description,
        ];
        let changed = self.call(Method::PUT, NAMESPACES, &known, Repeat::Harmless).await?;
        match changed.json()? {
            true => Ok(()),
            false => Err(changed.bad(format!("namespace {id:?} with the name {name:?} is not accepted"))),
        }
    }
}
