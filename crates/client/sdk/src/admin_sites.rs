//! Requests of operators about other sites. Each method fails with the errors of [`Client`].

use crate::client::Client;
use crate::error::Error;
use hyper::Method;
use muster_admin_model::sites::{FollowPlan, NewSite, SiteReader, SiteStatus};
use serde::de::{DeserializeOwned, IgnoredAny};

impl Client {
    /// Returns the other sites, in the order of failover.
    pub async fn sites(&self) -> Result<Vec<SiteStatus>, Error> {
        self.slow_call(Method::GET, "sites", &[]).await
    }

    /// Adds a site whose instances this cluster copies, or changes the site's addresses and login. Returns when its instances are copied.
    pub async fn add_site(&self, site: &NewSite) -> Result<SiteStatus, Error> {
        let form = [
            ("from", Some(&*site.from)),
            ("user", site.user.as_deref()),
            ("password", site.password.as_deref()),
            ("prefix", site.prefix.as_deref()),
            ("force", site.force.then_some("true")),
        ];
        self.change_site("sites", &site.name, &form).await
    }

    /// Stops copying from a site. While clients get instances of that site, the server refuses unless `force` is true.
    pub async fn remove_site(&self, name: &str, force: bool) -> Result<(), Error> {
        self.change_site::<IgnoredAny>("sites/remove", name, &[("force", force.then_some("true"))])
            .await
            .map(drop)
    }

    /// Keeps read-only copies of the site's configurations that match `pattern`. With `prune`, matching local configurations that the site
    /// does not have are removed.
    ///
    /// If local configurations differ from those of the site, the call only returns a plan. To carry out the plan, call again with
    /// [`FollowPlan::confirmation`].
    pub async fn follow_site(
        &self,
        name: &str,
        pattern: &str,
        prune: bool,
        confirmation: Option<&str>,
    ) -> Result<FollowPlan, Error> {
        self.change_site(
            "sites/follow",
            name,
            &[
                ("pattern", Some(pattern)),
                ("prune", prune.then_some("true")),
                ("confirmation", confirmation),
            ],
        )
        .await
    }

    /// Stops following `pattern`, or all patterns of the site if it is `None`. The copies become ordinary, writable configurations. Returns
    /// the patterns.
    pub async fn unfollow_site(&self, name: &str, pattern: Option<&str>) -> Result<Vec<String>, Error> {
        self.change_site("sites/unfollow", name, &[("pattern", pattern)]).await
    }

    /// Returns the sites that read this cluster.
    pub async fn site_readers(&self) -> Result<Vec<SiteReader>, Error> {
        self.slow_call(Method::GET, "sites/readers", &[]).await
    }

    /// Removes the site with this id from the readers, so that drains do not wait for it until it reads again.
    pub async fn forget_site_reader(&self, id: &str) -> Result<(), Error> {
        let form = [("id", id)];
        self.slow_call::<IgnoredAny>(Method::POST, "sites/forget", &form)
            .await
            .map(drop)
    }

    async fn change_site<T: DeserializeOwned>(
        &self,
        path: &str,
        name: &str,
        form: &[(&str, Option<&str>)],
    ) -> Result<T, Error> {
        let form: Vec<_> = form
            .iter()
            .filter_map(|(key, value)| Some((*key, (*value)?)))
            .chain([("name", name)])
            .collect();
        self.slow_call(Method::POST, path, &form).await
    }
}
