//! Which instances of other sites a service lists.

use crate::testing::{Testbed, instance, service};
use crate::{Error, InstanceSelection, SiteCopies};
use muster_model::{InstanceEdit, Kind, ServiceSettings};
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
        assert_eq!(bed.naming.serving(&bed.snapshot(&service("s")).instances), serving);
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
