//! Which instances of other sites a service lists.

use crate::testing::{Testbed, instance, key, service};
use crate::{Error, InstanceSelection, ServiceOverview, SiteCopies, SiteUse};
use muster_model::{Instance, InstanceEdit, Kind, ServiceSettings, ServiceState};
use std::sync::Arc;
use std::time::Duration;

/// Port 1 is here, 1 and 2 are at the first site, 2 and 3 at the second one.
async fn three_sites() -> Testbed {
    let (bed, sites) = (Testbed::start(), ["a", "b"].map(SiteCopies::new));
    bed.naming
        .register(&bed.context(), &service("s"), instance("h:1", Kind::Ephemeral))
        .await
        .unwrap();
    bed.naming.set_sites(sites.to_vec());
    for (site, addresses) in sites.iter().zip([["h:1", "h:2"], ["h:2", "h:3"]]) {
        let copies = addresses.map(|address| Arc::new(instance(address, Kind::Persistent).copied_from(&site.name)));
        bed.naming.set_site_copies(site, &service("s"), copies.to_vec());
    }
    bed
}

fn listed(bed: &Testbed) -> String {
    let list = bed.snapshot(&service("s"));
    list.instances
        .iter()
        .map(|it| format!("{}{}", it.site().unwrap_or(""), it.key.port))
        .collect::<Vec<_>>()
        .join(" ")
}

async fn set(bed: &Testbed, key: &str, value: &str) -> Result<(), Error> {
    let settings = ServiceSettings {
        metadata: [(key.to_owned(), value.to_owned())].into_iter().collect(),
        ..ServiceSettings::default()
    };
    bed.naming.update_service(&bed.context(), &service("s"), settings).await
}

#[tokio::test]
async fn sites_are_added_in_order_until_there_are_enough_different_addresses() {
    let bed = three_sites().await;
    for (minimum, expected) in [("1", "1"), ("2", "1 a2"), ("3", "1 a2 b3")] {
        set(&bed, "sites.minimum", minimum).await.unwrap();
        assert_eq!(listed(&bed), expected);
    }
    for (key, wrong) in [("sites.minimum", "0"), ("sites", "any")] {
        assert_eq!(set(&bed, key, wrong).await, Err(Error::BadSiteRule));
    }
}

#[tokio::test]
async fn the_copies_of_a_silent_site_are_listed_but_do_not_count_as_serving() {
    let (bed, mut site) = (Testbed::start(), SiteCopies::new("a"));
    let copy = Arc::new(instance("h:1", Kind::Ephemeral).copied_from("a"));
    bed.naming.set_site_copies(&site, &service("s"), vec![copy]);
    for (is_silent, serving) in [(false, 1), (true, 0)] {
        site.is_silent = is_silent;
        bed.naming.set_sites(vec![site.clone()]);
        assert_eq!(listed(&bed), "a1");
        assert_eq!(bed.naming.serving(bed.snapshot(&service("s")).entries()), serving);
        let state = ServiceOverview::new(bed.snapshot(&service("s")), 0).state;
        assert_eq!(state, [ServiceState::Down, ServiceState::Healthy][serving]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_rule_of_a_service_counts_more_than_the_switch() {
    let bed = three_sites().await;
    assert_eq!(listed(&bed), "1");
    bed.naming.set_switch(&bed.context(), "sites", "all").await.unwrap();
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(listed(&bed), "1 a2 b3");
    set(&bed, "sites", "local").await.unwrap();
    assert_eq!(listed(&bed), "1");
}

#[tokio::test]
async fn an_edit_of_all_instances_leaves_those_of_other_sites_alone() {
    let bed = three_sites().await;
    for enabled in [false, true] {
        let edit = InstanceEdit {
            enabled: Some(enabled),
            ..InstanceEdit::default()
        };
        let edited = bed
            .naming
            .edit_selected(&bed.context(), &service("s"), &InstanceSelection::default(), &edit)
            .await;
        assert_eq!((edited.unwrap().len(), &*listed(&bed)), (1, "1 a2"));
    }
}

/// Gives the bed the site `a`, with the ports 8 and 9.
fn add_site(bed: &Testbed, is_silent: bool) {
    let mut site = SiteCopies::new("a");
    site.is_silent = is_silent;
    let copies = ["h:8", "h:9"].map(|address| Arc::new(instance(address, Kind::Ephemeral).copied_from("a")));
    bed.naming.set_site_copies(&site, &service("s"), copies.to_vec());
    bed.naming.set_sites(vec![site]);
}

async fn remove_local(bed: &Testbed) {
    let (context, service, key) = (bed.context(), service("s"), key("h:1"));
    bed.naming
        .deregister(&context, &service, &key, Kind::Ephemeral)
        .await
        .unwrap();
}

#[tokio::test]
async fn a_silent_site_is_listed_only_if_nothing_else_is_usable() {
    let bed = Testbed::start();
    bed.register(&bed.context(), &service("s"), "h:1", Kind::Ephemeral)
        .await;
    set(&bed, "sites.minimum", "3").await.unwrap();
    for (is_silent, expected) in [(false, "1 a8 a9"), (true, "1")] {
        add_site(&bed, is_silent);
        assert_eq!(listed(&bed), expected);
    }
    remove_local(&bed).await;
    assert_eq!(listed(&bed), "a8 a9");
}

#[tokio::test]
async fn the_protection_threshold_revives_no_dead_instance_after_a_failover() {
    let (bed, service) = (Testbed::start(), service("s"));
    for address in ["h:1", "h:2"] {
        let dead = Instance {
            healthy: false,
            ..instance(address, Kind::Persistent)
        };
        bed.naming.register(&bed.context(), &service, dead).await.unwrap();
    }
    let settings = ServiceSettings {
        protect_threshold: 0.5,
        ..ServiceSettings::default()
    };
    bed.naming
        .update_service(&bed.context(), &service, settings)
        .await
        .unwrap();
    let is_protected = || {
        let list = bed.snapshot(&service);
        list.settings.protects_list(list.instances.iter().map(|it| &**it))
    };
    assert!(is_protected());
    add_site(&bed, false);
    assert_eq!((&*listed(&bed), is_protected()), ("1 2 a8 a9", false));
    assert_eq!(
        ServiceOverview::new(bed.snapshot(&service), 0).state,
        ServiceState::Degraded
    );
}

#[tokio::test]
async fn only_a_service_that_has_run_here_fails_over() {
    let bed = Testbed::start();
    add_site(&bed, false);
    let used = || bed.naming.site_use(&service("s"), "a");
    assert_eq!(used(), Some(SiteUse::OnlyThere));
    bed.register(&bed.context(), &service("s"), "h:1", Kind::Ephemeral)
        .await;
    assert!(matches!(used(), Some(SiteUse::Ending(_))));
    remove_local(&bed).await;
    assert_eq!(used(), Some(SiteUse::Needed));
    add_site(&bed, true);
    assert_eq!(used(), Some(SiteUse::Needed));
}
