//! A new key stops a run if it can change production's values or bring those of test by a detour, and for no other reason.

use crate::cases::brought;
use muster_config_files::KeyFormat::Yaml;
use muster_config_files::{
    FileComparison, KeyAction, KeyComparison, KeyPattern, KeyRules, Layer, Profiles, Remark, TypedValues,
};
use muster_model::{ConfigDraft, ConfigKey};

/// `@` begins the document of a profile.
fn yaml(text: &str) -> String {
    text.replace('@', "---\nspring.profiles: ")
}

fn compared(source: &str, target: Option<&str>) -> KeyComparison {
    KeyComparison::new(Yaml, &yaml(source), target.map(yaml).as_deref()).unwrap()
}

/// `name` is that of the target, as `NAMESPACE/ID`.
fn paired(name: &str, profiles: Option<[&str; 2]>, source: &str, target: Option<&str>) -> KeyComparison {
    let (namespace, id) = name.split_once('/').unwrap();
    let key = ConfigKey::parse(namespace, "G", id).unwrap();
    let draft = |text: &str| ConfigDraft {
        content: yaml(text),
        ..ConfigDraft::default()
    };
    let profiles = profiles.map(|[from, to]| Profiles::new(from, to).unwrap());
    match FileComparison::new(&key, &draft(source), target.map(draft).as_ref(), profiles.as_ref()) {
        FileComparison::ByKey(comparison) => *comparison,
        _ => panic!("{source}"),
    }
}

fn patterns(words: &str) -> Vec<KeyPattern> {
    words.split_whitespace().map(|it| it.to_owned().into()).collect()
}

/// Returns the names of the keys with a side effect.
fn stops(comparison: &KeyComparison) -> String {
    let rows = comparison.rows().iter().filter(|row| row.side_effect.is_some());
    Vec::from_iter(rows.map(|row| &*row.name)).join(" ")
}

/// Says what the first key does to a run.
fn verdict(comparison: &KeyComparison) -> &'static str {
    let row = &comparison.rows()[0];
    let has_doubt = row.remarks.iter().any(|it| matches!(it, Remark::PossibleSideEffect(_)));
    match (&row.side_effect, has_doubt) {
        (Some(_), _) => "stops",
        (None, true) => "cautions",
        (None, false) => "passes",
    }
}

#[test]
fn a_leave_misses_a_key_that_ends_with_it_and_no_section_in_the_middle() {
    for (pattern, source, misses) in [
        ("mock", "a.mock: 1", 1),
        ("mock", "a: [{mock: 1}]", 1),
        ("mock", "a.mock: [{b: 1}]", 1),
        ("mock", "a.mock.timeout: 1", 0),
        ("mock", "a.hammock: 1", 0),
        ("sources.url", "db.sources: [{url: 1}]", 1),
        ("sources[0].url", "db.sources: [{url: 1}]", 1),
        ("sources.0.url", "db.sources: [{url: 1}]", 1),
        ("sources.*-url", "db.sources: [{jdbcUrl: 1}]", 1),
        ("sources.url", "db.sources: [{url.timeout: 1}]", 0),
    ] {
        let rules = KeyRules {
            leave: patterns(pattern),
            ..KeyRules::default()
        };
        let comparison = compared(source, Some("z: 1"));
        let found = rules.near_misses("a.yml", &comparison.rows()[0]);
        assert_eq!(found.len(), misses, "{pattern} {source}");
    }
}

#[test]
fn the_first_file_of_a_service_may_import_shared_files_but_not_those_of_test() {
    for (source, is_stopped) in [
        ("§: nacos:common.yml", false),
        ("§: [nacos:common-prod.yml, nacos:local-cache.yml]", false),
        ("§: file:/usr/local/pay.yml", false),
        ("§: nacos:common-${spring.profiles.active}.yml", false),
        ("@dev\n§: nacos:common-dev.yml", false),
        ("§: nacos:common-dev.yml", true),
        ("§: nacos:common.yml, optional:nacos:db-test.yml?refresh=true", true),
        ("§: [nacos:common.yml, 'nacos:db.yml?group=DEV_GROUP']", true),
        ("§: nacos:common-${env}.yml\nenv: dev", true),
        ("§: nacos:common-${ENV:dev}.yml", true),
        ("@dev,prod\n§: nacos:common-dev.yml", true),
    ] {
        let comparison = paired("prod/pay.yml", None, &source.replace('§', "spring.config.import"), None);
        assert_eq!(!stops(&comparison).is_empty(), is_stopped, "{source}");
    }
}

#[test]
fn an_alias_inside_a_list_brings_no_value_that_the_target_has_replaced() {
    for (source, target, expected) in [
        ("a: &x t\nl: [1, *x]", "a: p", "l"),
        ("a: &x {url: t}\nl:\n- <<: *x", "a.url: p", "l"),
        ("a: [&x t]\nl: [{url: *x}]", "a: [p]", "l"),
        ("a: &x t\nl: [*x]", "l: [p]", "a"),
        ("a: &x t\nl: [*x]", "a: t", ""),
        ("a: [&x same, t]\nb: *x", "a: [same, p]", ""),
    ] {
        assert_eq!(stops(&compared(source, Some(target))), expected, "{source}");
    }
}

#[test]
fn in_a_new_file_no_document_of_test_wins_over_that_of_production() {
    for (source, expected) in [
        ("@prod\na: p\n@test\na: t", "test:a"),
        ("@test\nb: 1\n@prod\na: p\n@test\na: t", "test:a"),
        ("@test\nl: [t, u]\n@prod\nl: [p]", "test:l"),
        ("@test\na: t\n@prod\na: p", ""),
        ("@prod\na: 1\n@test\na: 1", ""),
    ] {
        assert_eq!(stops(&compared(source, None)), expected, "{source}");
    }
}

#[test]
fn a_computed_placeholder_stops_only_the_keys_that_it_can_name() {
    for (target, expected) in [
        ("a: ${db.${region}.url:x}\nregion: eu", "db.eu.url"),
        ("a: ${db.${region}.url:t}\nregion: eu", ""),
        (
            "a: ${db.${region}.url:x}\nregion: eu\n@x\nregion: us",
            "db.eu.url db.us.url",
        ),
        ("a: ${db.${region}.url:x}\n@x\nregion: eu", "db.eu.url db.us.url"),
        ("a: ${db.${REGION}.url:x}\nregion: eu", "db.eu.url db.us.url"),
        ("a: ${db.${region}.url:x}\nregion: ${REGION:eu}", "db.eu.url db.us.url"),
        ("a: ${db.${region}.url:x}\nregion: ${region}", "db.eu.url db.us.url"),
        ("a: ${${name}:x}\nname: pool", "pool"),
        ("a: ${${NAME:pool}:x}", "pool"),
        ("a: ${${NAME}}", ""),
    ] {
        let comparison = compared("db.eu.url: t\ndb.us.url: t\npool: 5", Some(target));
        assert_eq!(stops(&comparison), expected, "{target}");
    }
}

#[test]
fn a_placeholder_that_a_limit_leaves_unchecked_gets_a_caution() {
    // The cycle uses up all replacements.
    let cycle = "a: ${x.${loop}}\nloop: ${loop}\n";
    let computed = "b: ${${name}:x}\nname: pool";
    assert_eq!(verdict(&compared("pool: 5", Some(computed))), "stops");
    assert_eq!(verdict(&compared("pool: 5", Some(cycle))), "passes");
    assert_eq!(
        verdict(&compared("pool: 5", Some(&[cycle, computed].concat()))),
        "cautions"
    );

    let many = |name: fn(usize) -> usize| {
        let lines = (0..200).map(|it| format!("k{it}: ${{db{}.${{REGION}}}}", name(it)));
        Vec::from_iter(lines).join("\n")
    };
    assert_eq!(verdict(&compared("db199.eu: t", Some(&many(|it| it)))), "cautions");
    assert_eq!(verdict(&compared("db199.eu: t", Some(&many(|_| 0)))), "passes");

    let imports = "spring.config.import: ['nacos:${loop}', 'nacos:db-${env}.yml']\nloop: ${loop}\nenv: dev";
    assert_eq!(verdict(&paired("prod/pay.yml", None, imports, None)), "cautions");
}

#[test]
fn a_second_remove_spares_the_twin_in_case_that_the_source_has() {
    for (source, target, rules, expected) in [
        ("Mb: 1", "Mb: 1\nMB: 8\n", "remove=MB", "Mb: 1\n"),
        ("MB: 8", "Mb: 1\nMB: 8\n", "remove=MB", "Mb: 1\n"),
        (
            "a.maxMb: 1",
            "a.maxMb: 1\na.maxMB: 8\n",
            "remove=*.maxMB",
            "a.maxMb: 1\n",
        ),
    ] {
        assert_eq!(brought(Yaml, source, target, rules).unwrap(), expected, "{source}");
        assert_eq!(brought(Yaml, source, expected, rules).unwrap(), expected, "{source}");
    }
}

#[test]
fn a_remove_finds_a_key_with_other_separators_and_in_another_case_only_on_one_side() {
    for (source, target, rules) in [
        ("z: 1", "db.url: 1\nz: 1\n", "remove=DB.URL"),
        ("maxSize: 1", "maxSize: 2\nz: 1\n", "remove=max-size"),
        ("use-ssl: 1", "use_ssl: 1\nz: 1\n", "remove=useSSL"),
        ("m: 1", "M: 2\nz: 1\n", "remove=M"),
        ("mock: 1", "z: 1\n", "remove=Mock"),
    ] {
        assert_eq!(brought(Yaml, source, target, rules).unwrap(), "z: 1\n", "{rules}");
    }
}

#[test]
fn a_new_file_may_import_the_files_of_its_own_environment() {
    for (name, profiles, source, is_stopped) in [
        ("shop/pay-prod.yml", Some(["dev", "prod"]), "§common-dev.yml", true),
        (
            "shop/pay-prod.yml",
            Some(["dev", "prod"]),
            "@dev\n§common-dev.yml",
            true,
        ),
        ("shop/pay.yml", Some(["blue", "green"]), "§common-blue.yml", true),
        ("shop/pay.yml", Some(["dev", "uat"]), "§common-uat.yml", false),
        ("shop/pay-dev.yml", None, "§common-dev.yml", false),
        ("uat/pay.yml", None, "§common-uat.yml", false),
    ] {
        let comparison = paired(
            name,
            profiles,
            &source.replace('§', "spring.config.import: nacos:"),
            None,
        );
        assert_eq!(!stops(&comparison).is_empty(), is_stopped, "{name} {source}");
    }
}

#[test]
fn an_import_stops_only_a_target_that_is_known_to_be_another_stage() {
    let uuid = "0b9f2c1e-7a44-4d0e-9c55-3e1f6a8b2d70";
    for (namespace, location, expected) in [
        ("shop-test", "nacos:common-test.yml", "passes"),
        ("shop-test", "nacos:db.yml?refresh=true&group=TEST_GROUP", "passes"),
        ("testing2", "nacos:common-test.yml", "passes"),
        ("shop-test", "nacos:common-dev.yml", "stops"),
        ("shop_prod", "nacos:test.yml", "stops"),
        (uuid, "nacos:common-test.yml", "cautions"),
        (uuid, "nacos:common.yml", "passes"),
        ("public", "nacos:db.yml?group=TEST_GROUP", "cautions"),
        ("dev", "nacos:common-test.yml", "cautions"),
        ("prod", "optional:file:./application-local.yml", "passes"),
    ] {
        let source = format!("spring.config.import: {location}");
        let comparison = paired(&format!("{namespace}/pay.yml"), None, &source, None);
        assert_eq!(verdict(&comparison), expected, "{namespace} {location}");
    }
}

#[test]
fn the_import_of_a_local_file_into_a_service_with_values_is_only_a_caution() {
    let local = "spring.config.import: optional:file:./application-local.yml";
    assert_eq!(verdict(&compared(local, Some("a: 1"))), "cautions");
    assert_eq!(
        verdict(&compared(&format!("{local},nacos:b.yml"), Some("a: 1"))),
        "stops"
    );
    let mut comparison = compared(local, None);
    assert!(comparison.respect(Layer::Base, "pay.yml", Some("a: 1")));
    assert_eq!(verdict(&comparison), "cautions");
}

#[test]
fn a_new_key_changes_no_value_that_another_file_of_its_service_gives() {
    for (layer, neighbour, source, expected) in [
        (Layer::Base, "host: p", "host: t", "host"),
        (Layer::Base, "url: ${host:p}", "host: t", "host"),
        (Layer::Profile, "url: ${host:p}", "host: t", "host"),
        (Layer::Profile, "url: ${host:p}\n@eu\nhost: p", "host: t", "host"),
        (Layer::Profile, "url: ${host}\nhost: p", "host: t", ""),
        (Layer::Profile, "host: p", "host: t", ""),
        (
            Layer::Base,
            "a: 1",
            "spring.config.import: b.yml",
            "spring.config.import",
        ),
        (
            Layer::Profile,
            "a: 1",
            "spring.config.import: b.yml",
            "spring.config.import",
        ),
    ] {
        let mut comparison = compared(source, None);
        assert!(comparison.respect(layer, "pay.yml", Some(&yaml(neighbour))));
        assert_eq!(stops(&comparison), expected, "{layer:?} {neighbour}");
    }
}

#[test]
fn the_effect_of_new_keys_on_an_unreadable_file_is_unknown() {
    for content in [None, Some("a: 1\rb: 2")] {
        assert!(!compared("a: 1", None).respect(Layer::Base, "pay.yml", content));
        assert!(compared("a: 1", Some("a: 2")).respect(Layer::Base, "pay.yml", content));
    }
}

#[test]
fn an_alias_stops_only_while_the_value_of_its_anchor_is_held_back() {
    for (target, take, leave, expected) in [
        ("a: p", "", "", "b"),
        ("a: p", "a", "", ""),
        ("a: p", "a", "a", "b"),
        ("z: 1", "", "a", "b"),
        ("a: t", "", "a", ""),
    ] {
        let rules = KeyRules {
            take: patterns(take),
            leave: patterns(leave),
            ..KeyRules::default()
        };
        let mut comparison = compared("a: &x t\nb: *x", Some(target));
        comparison.hold_back(|row| rules.holds_back("a.yml", row));
        assert_eq!(stops(&comparison), expected, "{target}: take {take}, leave {leave}");
    }
}

#[test]
fn only_a_renamed_document_answers_to_both_profiles() {
    for (name, source, pattern, expected) in [
        ("shop/pay-prod.yml", "@dev\nmock: 1", "dev:mock", "prod:mock"),
        ("shop/pay-prod.yml", "@dev\nmock: 1", "prod:mock", "prod:mock"),
        (
            "shop/pay-prod.yml",
            "@dev\nmock: 1\n@prod\nmock: 1",
            "dev:mock",
            "dev:mock",
        ),
        ("shop/pay.yml", "@dev\nmock: 1", "prod:mock", ""),
        ("shop/pay.yml", "@prod\nmock: 1", "dev:mock", ""),
    ] {
        let comparison = paired(name, Some(["dev", "prod"]), source, Some("@prod"));
        let pattern = KeyPattern::from(pattern.to_owned());
        let rows = comparison.rows().iter().filter(|row| pattern.matches(name, row));
        assert_eq!(
            rows.map(|row| &*row.name).collect::<String>(),
            expected,
            "{name} {source}"
        );
    }
}

#[test]
fn a_key_that_overrides_a_shared_file_gets_a_remark_and_stops_nothing() {
    let mut comparison = compared("pool: 5\nsame: 1\nspring.config.import: b.yml", None);
    assert!(comparison.respect(Layer::Shared, "application.yml", Some("pool: 9\nsame: 1")));
    assert_eq!(stops(&comparison), "");
    let remarks = comparison.rows().iter().flat_map(|row| &row.remarks);
    assert_eq!(
        Vec::from_iter(remarks.map(ToString::to_string)),
        ["can override application.yml/pool, if the application loads that shared file"]
    );
}

#[test]
fn it_is_risky_to_replace_a_secret_or_an_address_even_on_the_same_host() {
    let comparison = compared(
        "password: t\nurl: jdbc:mysql://db/a\npool: 5",
        Some("password: p\nurl: jdbc:mysql://db/b\npool: 9"),
    );
    let risky = comparison.rows().iter().filter(|row| row.is_risky_to_copy());
    assert_eq!(Vec::from_iter(risky.map(|row| &*row.name)), ["password", "url"]);
}

#[test]
fn a_value_that_is_typed_at_an_anchor_reaches_its_aliases() {
    for (source, target, expected) in [
        ("a: &x t\nb: *x\n", None, "a: &x p\nb: *x\n"),
        ("a: &x t\nb: *x\n", Some("z: 1\n"), "z: 1\na: &x p\nb: p\n"),
        (
            "a: &x\n  password: t\nb:\n  <<: *x\n",
            None,
            "a: &x\n  password: p\nb:\n  <<: *x\n",
        ),
    ] {
        let comparison = compared(source, target);
        let [anchor, alias, ..] = comparison.rows() else {
            panic!("{source}");
        };
        assert!(anchor.is_editable && !anchor.is_alias, "{source}");
        assert!(alias.is_alias && !alias.is_editable, "{source}");
        assert!(TypedValues::of([anchor]).cover(alias), "{source}");
        let result = comparison.apply(|row| match row.is_editable {
            true => KeyAction::Set("p".to_owned()),
            false => KeyAction::Copy,
        });
        assert_eq!(result.unwrap().unwrap(), expected);
    }
}

#[test]
fn a_typed_anchor_covers_a_list_only_if_the_list_has_no_other_value() {
    for (list, is_covered) in [
        ("[*primary, *primary]", true),
        ("[*primary, db-test.example.com]", false),
    ] {
        let comparison = compared(&format!("primary: &primary t\nhosts: {list}"), None);
        let [anchor, hosts] = comparison.rows() else {
            panic!("{list}");
        };
        assert_eq!(TypedValues::of([anchor]).cover(hosts), is_covered, "{list}");
    }
}
