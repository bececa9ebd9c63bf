use super::{listed, metadata};
use crate::testing::{Parts, Testbed, instance, key, service, service_in};
use crate::{Config, Error, InstanceSelection, Namespace, random_namespace_id};
use muster_consensus::ProposeError;
use muster_model::{
    ClusterName, ClusterSettings, HealthChecker, InstanceEdit, Kind, MetadataEdit, NamespaceId, NamespaceInfo,
    Selector, ServiceSettings, Weight,
};

const BOTH: [Kind; 2] = [Kind::Ephemeral, Kind::Persistent];

fn other(kind: Kind) -> Kind {
    match kind {
        Kind::Ephemeral => Kind::Persistent,
        Kind::Persistent => Kind::Ephemeral,
    }
}

#[tokio::test]
async fn a_service_has_instances_of_one_kind_at_a_time() {
    for found in BOTH {
        let bed = Testbed::start();
        let (s, context) = (service("s"), bed.context());
        bed.register(&context, &s, "h:1", found).await;
        let asked = other(found);
        let refused = bed
            .naming
            .register(&context, &s, instance("h:2", asked))
            .await
            .unwrap_err();
        let expected = Error::KindMismatch {
            service: s.clone(),
            found,
            asked,
        };
        assert_eq!(refused, expected);
        bed.naming.deregister(&context, &s, &key("h:1"), found).await.unwrap();
        bed.register(&context, &s, "h:2", asked).await;
        assert_eq!(listed(&bed, &s), ["h:2"]);
    }
}

#[tokio::test]
async fn a_created_service_accepts_instances_of_either_kind() {
    for kind in BOTH {
        let bed = Testbed::start();
        let (s, context) = (service("s"), bed.context());
        bed.naming
            .create_service(&context, &s, ServiceSettings::default())
            .await
            .unwrap();
        bed.register(&context, &s, "h:1", kind).await;
        assert_eq!(listed(&bed, &s), ["h:1"]);
    }
}

#[tokio::test]
async fn invalid_instances_are_refused_and_change_nothing() {
    for kind in BOTH {
        let bed = Testbed::start();
        let (s, context) = (service("s"), bed.context());
        let mut bad = instance("h:1", kind);
        bad.metadata = metadata(&[("preserved.heart.beat.timeout", "1")]);
        assert_eq!(
            bed.naming.register(&context, &s, bad.clone()).await,
            Err(Error::Timings)
        );
        assert_eq!(
            bed.naming
                .edit_or_register(&context, &s, bad.clone(), InstanceEdit::default())
                .await,
            Err(Error::Timings)
        );
        let chars_max = if kind == Kind::Ephemeral { 16_384 } else { 1_024 };
        bad.metadata = metadata(&[("k", &"x".repeat(chars_max))]);
        let too_long = Error::MetadataTooLong {
            chars: chars_max + 1,
            chars_max,
        };
        assert_eq!(bed.naming.register(&context, &s, bad).await, Err(too_long));
        assert!(!bed.snapshot(&s).exists);
    }
}

#[tokio::test]
async fn without_a_leader_persistent_writes_fail_and_ephemeral_ones_go_on() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    bed.set_leader(false);
    let refused = bed
        .naming
        .register(&context, &service("p"), instance("h:1", Kind::Persistent))
        .await
        .unwrap_err();
    assert!(
        matches!(refused, Error::Consensus(ProposeError::NoLeader { .. })),
        "{refused:?}"
    );
    assert!(bed.naming.read_barrier(&context).await.is_err());
    bed.register(&context, &s, "h:1", Kind::Ephemeral).await;
    assert_eq!(listed(&bed, &s), ["h:1"]);
    bed.set_leader(true);
    assert_eq!(bed.naming.read_barrier(&context).await, Ok(()));
}

#[tokio::test]
async fn deregistering_an_unknown_instance_succeeds_and_changes_nothing() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    bed.register(&context, &s, "h:1", Kind::Ephemeral).await;
    assert_eq!(
        bed.naming.deregister(&context, &s, &key("h:1"), Kind::Persistent).await,
        Ok(None)
    );
    assert_eq!(
        bed.naming.deregister(&context, &s, &key("h:2"), Kind::Ephemeral).await,
        Ok(None)
    );
    assert_eq!(listed(&bed, &s), ["h:1"]);
}

#[tokio::test]
async fn editing_an_unknown_instance_fails_or_registers_it() {
    for kind in BOTH {
        let bed = Testbed::start();
        let (s, context) = (service("s"), bed.context());
        let edit = InstanceEdit::default;
        let strict = bed.naming.edit(&context, &s, &key("h:1"), Some(kind), edit()).await;
        assert_eq!(strict, Err(Error::ServiceNotFound(s.clone())));
        bed.register(&context, &s, "h:2", kind).await;
        let strict = bed.naming.edit(&context, &s, &key("h:1"), Some(kind), edit()).await;
        let not_found = Error::InstanceNotFound {
            service: s.clone(),
            key: key("h:1"),
        };
        assert_eq!(strict, Err(not_found));
        let one = instance("h:1", kind);
        bed.naming.edit_or_register(&context, &s, one, edit()).await.unwrap();
        assert_eq!(listed(&bed, &s), ["h:1", "h:2"]);
    }
}

#[tokio::test]
async fn an_edit_keeps_the_health_and_lasts_until_the_client_registers_something_else() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    let mut own = instance("h:1", Kind::Ephemeral);
    own.metadata = metadata(&[("a", "1"), ("b", "2")]);
    bed.naming.register(&context, &s, own.clone()).await.unwrap();
    bed.set_health(&s, &key("h:1"), false);
    let edit = InstanceEdit {
        weight: Some(Weight::new(7.0).unwrap()),
        metadata: Some(MetadataEdit::Merge(metadata(&[("b", "3")]))),
        ..InstanceEdit::default()
    };
    // The kind in the request does not matter for an instance that exists.
    let other_kind = instance("h:1", Kind::Persistent);
    bed.naming
        .edit_or_register(&context, &s, other_kind, edit)
        .await
        .unwrap();
    let now = bed.snapshot(&s).instances[0].clone();
    assert!(!now.healthy, "an edit does not change the health");
    let merged = metadata(&[("a", "1"), ("b", "3")]);
    assert_eq!((now.weight.get(), &now.metadata), (7.0, &merged));
    let mark = now.edited.clone().unwrap();
    assert_eq!(
        (&*mark.by.name, &mark.registered.metadata),
        ("127.0.0.1", &own.metadata)
    );
    bed.naming.register(&context, &s, own.clone()).await.unwrap();
    let now = bed.snapshot(&s).instances[0].clone();
    assert!(now.healthy, "the client is alive");
    assert_eq!((now.weight.get(), &now.metadata), (7.0, &merged));
    own.metadata = metadata(&[("a", "2")]);
    bed.naming.register(&context, &s, own.clone()).await.unwrap();
    assert_eq!(*bed.snapshot(&s).instances[0], own);
}

#[tokio::test]
async fn an_edit_ends_when_its_instance_is_deregistered() {
    for kind in BOTH {
        let bed = Testbed::start();
        let (s, context) = (service("s"), bed.context());
        let own = instance("h:1", kind);
        let edit = InstanceEdit {
            enabled: Some(false),
            ..InstanceEdit::default()
        };
        let naming = &bed.naming;
        naming.register(&context, &s, own.clone()).await.unwrap();
        naming.edit(&context, &s, &key("h:1"), None, edit).await.unwrap();
        naming.register(&context, &s, own.clone()).await.unwrap();
        assert!(!bed.snapshot(&s).instances[0].enabled, "{kind}: repeated");
        naming.deregister(&context, &s, &key("h:1"), kind).await.unwrap();
        naming.register(&context, &s, own.clone()).await.unwrap();
        assert_eq!(
            *bed.snapshot(&s).instances[0],
            own,
            "{kind}: the edit does not apply to a new registration"
        );
    }
}

#[tokio::test]
async fn an_edit_changes_only_the_given_fields_of_either_kind() {
    for kind in BOTH {
        let bed = Testbed::start();
        let (s, context) = (service("s"), bed.context());
        let mut own = instance("h:1", kind);
        own.weight = Weight::new(5.0).unwrap();
        own.enabled = false;
        bed.naming.register(&context, &s, own).await.unwrap();
        let edit = InstanceEdit {
            metadata: Some(MetadataEdit::Merge(metadata(&[("a", "1")]))),
            ..InstanceEdit::default()
        };
        bed.naming
            .edit(&context, &s, &key("h:1"), None, edit.clone())
            .await
            .unwrap();
        let now = bed.snapshot(&s).instances[0].clone();
        assert_eq!(
            (now.weight.get(), now.enabled, now.metadata.get("a")),
            (5.0, false, Some("1"))
        );
        let missing = bed
            .naming
            .edit(&context, &s, &key("h:1"), Some(other(kind)), edit)
            .await;
        assert!(matches!(missing, Err(Error::InstanceNotFound { .. })), "{missing:?}");
        let chars_max = if kind == Kind::Ephemeral { 16_384 } else { 1_024 };
        let long = InstanceEdit {
            metadata: Some(MetadataEdit::Merge(metadata(&[("b", &"x".repeat(chars_max - 1))]))),
            ..InstanceEdit::default()
        };
        let long = bed.naming.edit(&context, &s, &key("h:1"), None, long).await;
        assert!(
            matches!(long, Err(Error::MetadataTooLong { .. })),
            "the length after the merge counts: {long:?}"
        );
    }
}

#[tokio::test]
async fn an_edit_finds_an_instance_that_another_member_has_just_acknowledged() {
    for kind in [None, Some(Kind::Persistent)] {
        let bed = Testbed::start();
        let (s, context) = (service("s"), bed.context());
        bed.group.log.register_elsewhere(&s, instance("h:1", Kind::Persistent));
        let edit = InstanceEdit {
            enabled: Some(false),
            ..InstanceEdit::default()
        };
        bed.naming.edit(&context, &s, &key("h:1"), kind, edit).await.unwrap();
        assert!(!bed.snapshot(&s).instances[0].enabled);
    }
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    bed.group.log.register_elsewhere(&s, instance("h:1", Kind::Persistent));
    let settings = ClusterSettings::default();
    let cluster = ClusterName::default_cluster();
    bed.naming.set_cluster(&context, &s, &cluster, settings).await.unwrap();
}

#[tokio::test]
async fn without_a_leader_an_unknown_instance_is_not_reported_as_missing() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    bed.refuse_writes(Some(ProposeError::NoLeader {
        waited: std::time::Duration::from_secs(3),
    }));
    let edit = InstanceEdit::default();
    let refused = bed.naming.edit(&context, &s, &key("h:1"), None, edit).await;
    assert!(matches!(refused, Err(Error::Consensus(_))), "{refused:?}");
}

#[tokio::test]
async fn health_by_hand_needs_a_cluster_without_checker() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    bed.register(&context, &s, "h:1", Kind::Persistent).await;
    let works = Error::CheckerWorks {
        service: s.clone(),
        cluster: ClusterName::default_cluster(),
    };
    assert_eq!(
        bed.naming.set_health(&context, &s, &key("h:1"), false).await,
        Err(works.clone())
    );
    let patch = InstanceEdit {
        healthy: Some(false),
        ..InstanceEdit::default()
    };
    assert_eq!(
        bed.naming.edit(&context, &s, &key("h:1"), None, patch).await,
        Err(works)
    );
    let none = ClusterSettings {
        checker: HealthChecker::None,
        ..ClusterSettings::default()
    };
    bed.naming
        .set_cluster(&context, &s, &ClusterName::default_cluster(), none)
        .await
        .unwrap();
    bed.naming.set_health(&context, &s, &key("h:1"), false).await.unwrap();
    assert!(!bed.snapshot(&s).instances[0].healthy);
    let missing = bed.naming.set_health(&context, &s, &key("h:2"), false).await;
    assert!(matches!(missing, Err(Error::InstanceNotFound { .. })), "{missing:?}");
}

#[tokio::test]
async fn services_are_created_once_and_deleted_only_when_empty() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    let naming = &bed.naming;
    let not_found = Error::ServiceNotFound(s.clone());
    assert_eq!(
        naming.update_service(&context, &s, ServiceSettings::default()).await,
        Err(not_found.clone())
    );
    assert_eq!(naming.delete_service(&context, &s).await, Err(not_found.clone()));
    let cluster = ClusterName::default_cluster();
    assert_eq!(
        naming
            .set_cluster(&context, &s, &cluster, ClusterSettings::default())
            .await,
        Err(not_found)
    );
    naming
        .create_service(&context, &s, ServiceSettings::default())
        .await
        .unwrap();
    let again = naming.create_service(&context, &s, ServiceSettings::default()).await;
    assert_eq!(again, Err(Error::ServiceExists(s.clone())));
    naming
        .register(&context, &s, instance("h:1", Kind::Ephemeral))
        .await
        .unwrap();
    assert_eq!(
        naming.delete_service(&context, &s).await,
        Err(Error::ServiceNotEmpty(s.clone()))
    );
    naming
        .deregister(&context, &s, &key("h:1"), Kind::Ephemeral)
        .await
        .unwrap();
    naming.delete_service(&context, &s).await.unwrap();
    assert!(!bed.snapshot(&s).exists);
}

#[tokio::test]
async fn a_service_with_only_ephemeral_instances_can_have_settings() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    bed.register(&context, &s, "h:1", Kind::Ephemeral).await;
    let before = bed.snapshot(&s);
    let settings = ServiceSettings {
        protect_threshold: 0.5,
        metadata: metadata(&[("a", "1")]),
        selector: Selector::Label {
            expression: "CONSUMER.label.zone = PROVIDER.label.zone".to_owned(),
        },
        ..ServiceSettings::default()
    };
    bed.naming.update_service(&context, &s, settings.clone()).await.unwrap();
    let after = bed.snapshot(&s);
    assert_eq!(*after.settings, settings);
    assert!(after.revision > before.revision);
}

#[tokio::test]
async fn a_batch_edits_the_named_instances_of_the_given_kind_only() {
    for kind in BOTH {
        let bed = Testbed::start();
        let (s, context) = (service("s"), bed.context());
        for address in ["h:1", "h:2", "h:3"] {
            bed.register(&context, &s, address, kind).await;
        }
        let named = |addresses: &[&str]| Some(addresses.iter().map(|address| (kind, key(address))).collect());
        for (given, named, expected) in [
            (Some(kind), named(&["h:1", "h:9"]), vec!["h:1"]),
            (Some(kind), named(&[]), vec![]),
            (Some(other(kind)), named(&["h:1"]), vec![]),
            (None, named(&["h:2", "h:3"]), vec!["h:2", "h:3"]),
            (Some(kind), None, vec!["h:1", "h:2", "h:3"]),
        ] {
            let selection = InstanceSelection { kind: given, named };
            let edit = InstanceEdit {
                metadata: Some(MetadataEdit::Merge(metadata(&[("a", "1")]))),
                ..InstanceEdit::default()
            };
            let edited = bed.naming.edit_selected(&context, &s, &selection, &edit).await.unwrap();
            let edited: Vec<String> = edited.iter().map(|one| one.key.to_string()).collect();
            assert_eq!(edited, expected, "{selection:?}");
        }
        let of_all = bed.snapshot(&s);
        assert!(of_all.instances.iter().all(|one| one.metadata.get("a") == Some("1")));
    }
}

#[tokio::test]
async fn a_persistent_instance_has_the_health_that_it_registers_with() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    let mut one = instance("h:1", Kind::Persistent);
    one.healthy = false;
    bed.naming.register(&context, &s, one).await.unwrap();
    assert!(!bed.snapshot(&s).instances[0].healthy);
}

#[tokio::test]
async fn a_new_registration_makes_a_persistent_instance_healthy_only_if_no_check_decides() {
    for (checker, is_healthy) in [
        (muster_model::HealthChecker::Tcp, false),
        (muster_model::HealthChecker::None, true),
    ] {
        let bed = Testbed::start();
        let (s, context) = (service("s"), bed.context());
        let mut one = instance("h:1", Kind::Persistent);
        one.healthy = false;
        bed.naming.register(&context, &s, one.clone()).await.unwrap();
        let settings = muster_model::ClusterSettings {
            checker,
            ..Default::default()
        };
        bed.naming
            .set_cluster(&context, &s, &one.cluster, settings)
            .await
            .unwrap();
        one.healthy = true;
        bed.naming.register(&context, &s, one).await.unwrap();
        assert_eq!(bed.snapshot(&s).instances[0].healthy, is_healthy);
    }
}

#[tokio::test]
async fn namespaces_have_names_and_can_be_used_without_them() {
    let bed = Testbed::start();
    let context = bed.context();
    let naming = &bed.naming;
    let dev = NamespaceId::parse("dev").unwrap();
    let info = |name: &str| NamespaceInfo {
        name: name.to_owned(),
        description: "for tests".to_owned(),
    };
    let used = service_in("used", "g", "s");
    naming
        .register(&context, &used, instance("h:1", Kind::Ephemeral))
        .await
        .unwrap();
    naming
        .create_namespace(&context, &dev, info("Development"))
        .await
        .unwrap();
    let again = naming.create_namespace(&context, &dev, info("Again")).await;
    assert_eq!(again, Err(Error::NamespaceExists(dev.clone())));
    naming.update_namespace(&context, &dev, info("Dev")).await.unwrap();
    let listed = |id: &NamespaceId| naming.list_namespaces(&context).unwrap().get(id).cloned();
    let entry = |info, services| Some(Namespace { info, services });
    assert_eq!(listed(&dev), entry(Some(info("Dev")), 0));
    assert_eq!(listed(used.namespace()), entry(None, 1));
    assert_eq!(listed(&NamespaceId::public()), entry(None, 0));
    naming.delete_namespace(&context, &dev).await.unwrap();
    assert_eq!(listed(&dev), None);
    let not_found = Err(Error::NamespaceNotFound(dev.clone()));
    assert_eq!(naming.delete_namespace(&context, &dev).await, not_found);
    assert_eq!(naming.update_namespace(&context, &dev, info("Dev")).await, not_found);
    let public = NamespaceId::public();
    let again = naming.create_namespace(&context, &public, info("Mine")).await;
    assert_eq!(again, Err(Error::NamespaceExists(public.clone())));
    let fixed = naming.delete_namespace(&context, &public).await;
    assert!(matches!(fixed, Err(Error::BadNamespace(_))), "{fixed:?}");
    assert_ne!(random_namespace_id(), random_namespace_id());
    for wrong in ["", "a@b", &"x".repeat(257)] {
        let refused = naming.create_namespace(&context, &dev, info(wrong)).await;
        assert!(matches!(refused, Err(Error::BadNamespace(_))), "{wrong}: {refused:?}");
    }
}

#[tokio::test]
async fn a_full_cluster_refuses_new_persistent_instances_and_takes_changes_of_known_ones() {
    let config = Config {
        persistent_instances_max: 2,
        ..Config::default()
    };
    let bed = Testbed::start_with(Parts {
        config,
        ..Parts::default()
    });
    let (s, context) = (service("s"), bed.context());
    let register = async |address: &str| {
        bed.naming
            .register(&context, &s, instance(address, Kind::Persistent))
            .await
    };
    for address in ["h:1", "h:2", "h:1"] {
        register(address).await.unwrap();
    }
    assert!(matches!(register("h:3").await, Err(Error::Full(_))));
    let removed = bed.naming.deregister(&context, &s, &key("h:1"), Kind::Persistent).await;
    removed.unwrap();
    register("h:3").await.unwrap();
}

#[tokio::test]
async fn a_full_cluster_refuses_new_namespaces_and_takes_changes_of_known_ones() {
    let config = Config {
        namespaces_max: 1,
        ..Config::default()
    };
    let bed = Testbed::start_with(Parts {
        config,
        ..Parts::default()
    });
    let (naming, context) = (&bed.naming, bed.context());
    let [first, second] = ["dev", "test"].map(|id| NamespaceId::parse(id).unwrap());
    let info = || NamespaceInfo {
        name: "Name".to_owned(),
        description: String::new(),
    };
    naming.create_namespace(&context, &first, info()).await.unwrap();
    let refused = naming.create_namespace(&context, &second, info()).await;
    assert!(matches!(refused, Err(Error::Full(_))), "{refused:?}");
    naming.update_namespace(&context, &first, info()).await.unwrap();
    naming.delete_namespace(&context, &first).await.unwrap();
    naming.create_namespace(&context, &second, info()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn an_edit_that_was_computed_from_an_older_registration_does_not_replace_the_attachment_of_a_newer_one() {
    let bed = Testbed::start();
    let (s, context) = (service("s"), bed.context());
    let attached = |text: &str| {
        let mut attached = instance("h:1", Kind::Ephemeral);
        attached.attachment = Some(text.into());
        attached
    };
    let listed = || bed.snapshot(&s).instances[0].clone();
    let edit = InstanceEdit {
        attachment: Some("edited".into()),
        ..InstanceEdit::default()
    };
    bed.naming.register(&context, &s, attached("older")).await.unwrap();
    let older = listed();
    bed.naming.register(&context, &s, attached("newer")).await.unwrap();
    let refused = bed.naming.edit_seen(&context, &s, &older, edit.clone()).await;
    assert!(matches!(refused, Err(Error::InstanceNotFound { .. })), "{refused:?}");
    assert_eq!(*listed(), attached("newer"));
    bed.naming.edit_seen(&context, &s, &listed(), edit).await.unwrap();
    assert_eq!(*listed(), attached("edited"));
}

#[tokio::test]
async fn an_update_removes_the_labels_that_it_leaves_out_unless_the_setting_is_off() {
    for (kind, replaces) in BOTH.into_iter().flat_map(|kind| [(kind, false), (kind, true)]) {
        let config = Config {
            update_replaces_metadata: replaces,
            ..Config::default()
        };
        let bed = Testbed::start_with(Parts {
            config,
            ..Parts::default()
        });
        let (s, context) = (service("s"), bed.context());
        let mut registered = instance("h:1", kind);
        registered.metadata = metadata(&[("own", "1"), ("v", "1")]);
        bed.naming.register(&context, &s, registered.clone()).await.unwrap();
        for sent in [metadata(&[("v", "2"), ("lane", "trial")]), metadata(&[("v", "1")])] {
            let edit = InstanceEdit {
                metadata: Some(MetadataEdit::Merge(sent)),
                ..InstanceEdit::default()
            };
            bed.naming.update_at(&context, &s, &key("h:1"), edit).await.unwrap();
        }
        let expected = match replaces {
            true => registered.metadata,
            false => registered.metadata.merged(&metadata(&[("lane", "trial")])),
        };
        assert_eq!(bed.snapshot(&s).instances[0].metadata, expected, "{kind}");
    }
}
