//! One row for each rule.

use muster_config_files::KeyFormat::{self, Properties, Yaml};
use muster_config_files::{
    FileComparison, KeyAction, KeyComparison, KeyError, KeyProblem, KeyRules, KeyState, Secrets, Side,
};
use muster_model::{ConfigDraft, ConfigKey};

/// `rules` are words such as `take=a.b`.
pub(crate) fn brought(format: KeyFormat, source: &str, target: &str, rules: &str) -> Result<String, KeyError> {
    Ok(applied(format, source, Some(target), rules)?.unwrap_or(target.to_owned()))
}

fn applied(format: KeyFormat, source: &str, target: Option<&str>, rules: &str) -> Result<Option<String>, KeyError> {
    let named = |option| {
        rules
            .split(' ')
            .filter_map(|it| Some(it.strip_prefix(option)?.to_owned().into()))
            .collect()
    };
    let rules = KeyRules {
        take: named("take="),
        leave: named("leave="),
        remove: named("remove="),
    };
    let comparison = KeyComparison::new(format, source, target)?;
    comparison.apply(|row| rules.action("prod/G/app.yaml", row).expect(source))
}

/// Format, source, target, rules and result.
#[rustfmt::skip]
pub(crate) const EDITS: &[(KeyFormat, &str, &str, &str, &str)] = &[
    (Yaml, "url: test\nnew: 1\nz: 1\n", "url: 'prod' # ours\nz: 2", "", "url: 'prod' # ours\nnew: 1\nz: 2"),
    (Yaml, "db:\n  url: test\n  pool:\n    # at most\n    size: 5 # each\n", "db:\r\n    url: \"prod\"\r\n\r\n# end\r\n", "",
        "db:\r\n    url: \"prod\"\r\n    pool:\r\n        # at most\r\n        size: 5 # each\r\n\r\n# end\r\n"),
    (Yaml, "a.b.c: 1\na.404: 2", "\u{feff}a:\n  x: 1", "", "\u{feff}a:\n  b.c: 1\n  '404': 2\n  x: 1"),
    (Yaml, "a:\n  b: 1\n  c: 2\n  d: 3\n", "a.c: 5\n", "", "a.c: 5\na:\n  b: 1\n  d: 3\n"),
    (Yaml, "a:\n  b: 1\nc:\n  d: 2\n", "a: {} # none\nc:", "", "a: # none\n  b: 1\nc:\n  d: 2"),
    (Yaml, "a:\n  l:\n  - x: |\n      # y\n  m: 1\n", "a:\n    z: 1\n", "", "a:\n    l:\n    - x: |\n        # y\n    m: 1\n    z: 1\n"),
    (Yaml, "a: x\nb: 1\n", "a: |\n  x", "", "b: 1\na: |\n  x"),
    (Yaml, "a: &x {b: 1}\nc: *x\n", "a.b: 2\n", "take=c.b", "a.b: 2\nc:\n  b: 1\n"),
    (Yaml, "l:\n  com.a.b: debug\n", "l:\n  com.a: warn\n", "", "l:\n  com.a.b: debug\n  com.a: warn\n"),
    (Yaml, "a: 1\n# password: old\n# why\nb: 2\n", "a: 1\n", "", "a: 1\n# why\nb: 2\n"),
    (Yaml, "a: 1\n# why\nb: 2\nc: 3\n", "a: 1\n\n# why\nc: 3\n", "", "a: 1\n\n# why\nb: 2\nc: 3\n"),
    (Yaml, "a: 1\n", "# empty\n", "", "# empty\na: 1\n"),
    (Yaml, "a: 1\n---\nspring.profiles: x\n---\nspring.profiles: y\na: 2\n", "a: 0\n---\nspring.profiles: y\n---\nspring.profiles: x\n", "take=y:a",
        "a: 0\n---\nspring.profiles: y\na: 2\n---\nspring.profiles: x\n"),
    (Yaml, "a: 1\n---\nspring.profiles: x\na: 2\n", "b: 1\n", "leave=x:*", "b: 1\na: 1\n"),
    (Yaml, "z: 1", "a:\n  b: 1\n  bc: 2\nz: 1\n", "remove=a.b", "a:\n  bc: 2\nz: 1\n"),
    (Yaml, "a.b: 1", "a:\n  b: 1\n  bc: 2\nz: 1\n", "remove=a.*", "z: 1\n"),
    (Yaml, "a:\n  new: 1\n", "a:\n  old: 1\n", "remove=a.old", "a:\n  new: 1\n"),
    (Yaml, "a:\n  b: 1\n", "a: 5\n", "remove=a", "a:\n  b: 1\n"),
    (Yaml, "maxSize: 1\nl:\n- a\nz: 1\n", "max-size: 2 # why\nl: [b, c]\nz: 2\n", "take=* leave=z", "max-size: 1 # why\nl:\n- a\nz: 2\n"),
    (Yaml, "a: 1\nb: 1\n", "a: 2\nb: 2\n", "take=app.yaml/a take=other.yaml/b", "a: 1\nb: 2\n"),
    (Yaml, "db:\n  url: test", "a: 1\n---\nspring.profiles: prod\ndb.url: prod\n---\ndb:\n  pool: 5", "leave=a",
        "a: 1\ndb:\n  url: test\n---\nspring.profiles: prod\ndb.url: prod\n---\ndb:\n  pool: 5"),
    (Yaml, "db.l:\n- password: a\n", "db.l:\n- password: b\n", "take=db.l leave=*password", "db.l:\n- password: b\n"),
    (Yaml, "l:\n- url: a\n", "l:\n- url: b\n", "take=* leave=l.url", "l:\n- url: b\n"),
    (Yaml, "a.pwd: t\nb.pwd: t\nc.pwd: t\n", "a.pwd: p\nb.pwd: p\n", "take=*pwd take=b.pwd", "a.pwd: p\nb.pwd: t\nc.pwd: t\n"),
    (Yaml, "password: # hunter2\n# \u{5bc6}\u{7801} SEC2\n# \u{5bc6}\u{7801}\nb: 1 # the password is x\n", "a: 1\n", "",
        "a: 1\npassword:\n# \u{5bc6}\u{7801}\nb: 1\n"),
    (Yaml, "password: ${DB} # hunter2\nmax-tokens: 100\nmaxPasswordErrorNum: 5\n", "a: 1\n", "",
        "a: 1\npassword: ${DB}\nmax-tokens: 100\nmaxPasswordErrorNum: 5\n"),
    (Yaml, "f: {u: a, password: S, v: b}\n", "a: 1\n", "take=f.*", "a: 1\nf:\n  u: a\n  password: S\n  v: b\n"),
    (Yaml, "db.a: 1\ndbs: 1\nb: 1\nc: 1\n", "a: 1\n", "leave=db leave=G/app.yaml/b leave=prod/G/app.yaml/c leave=H/app.yaml/*", "a: 1\ndbs: 1\n"),
    (Yaml, "l:\n- a\n- b\n", "l: [a] # ours\n", "take=l", "l: # ours\n- a\n- b\n"),
    (Yaml, "l: [b]\n", "l: # ours\n- a\n", "take=l", "l: [b] # ours\n"),
    (Yaml, "t_1:\n  a: 1\nt1:\n  a: 2\n", "t_1:\n  a: 3\n", "take=t1.*", "t_1:\n  a: 3\nt1:\n  a: 2\n"),
    (Properties, "z=1", "t_order_1=a\nt_order1=b\nz=1\n", "remove=t_order1", "t_order_1=a\nz=1\n"),
    (Properties, "m=1", "m=1\nM=2\n", "remove=M", "m=1\n"),
    (Properties, "db-1-12=a\nm[a]=1\n", "db-11-2=b\nm.a=2\n", "take=db*", "db-11-2=b\nm.a=2\ndb-1-12=a\n"),
    (Properties, "a=1\n! why\nb : x\\\n  y\n", "a 2\r\nz=1", "", "a 2\r\n! why\r\nb : x\\\r\n  y\r\nz=1"),
    (Properties, "l[0]=a\nl[1]=b\np[404]=x\n", "l[0]=c\np[500]=y\n", "", "l[0]=c\np[404]=x\np[500]=y\n"),
    (Properties, "l[0]=a\nz=1\n", "l[0]=c\nl[1]=d\nz\n", "take=*", "l[0]=a\nz=1\n"),
    (Properties, "z=1", "a=1\nz=1\na=2\n", "remove=a", "z=1\n"),
    (Properties, "a=1\n#---\nspring.profiles=x\na=2\n", "a=0\n#---\nspring.profiles=x\n", "take=x:a", "a=0\n#---\nspring.profiles=x\na=2\n"),
];

#[test]
fn an_edit_changes_only_the_chosen_keys_and_a_second_one_changes_nothing() {
    for &(format, source, target, rules, expected) in EDITS {
        assert_eq!(
            brought(format, source, target, rules).as_deref(),
            Ok(expected),
            "{source}"
        );
        assert_eq!(
            brought(format, source, expected, rules).as_deref(),
            Ok(expected),
            "{source}"
        );
    }
}

#[test]
fn order_comments_and_nesting_make_no_difference() {
    for (format, source, target) in [
        (
            Yaml,
            "a:\n  max-size: 1\n  b: yes\nl: [x, y]",
            "# c\nl:\n- x\n- 'y'\na.b: true\na.max-size: \"1\"",
        ),
        (
            Yaml,
            "a: &a {x: 1, y: 1}\nb:\n  <<: *a\n  y: 2",
            "a.x: 1\na.y: 1\n---\nb: {x: 1, y: 2}",
        ),
        (Yaml, "a: >-\n  b\n  c\nl[0]: x", "a: b c\nl: [x]"),
        (
            Properties,
            "a.max_size=0\na.max_size=\\u4e2d\\\n  b",
            "a.max_size : 中b",
        ),
    ] {
        let comparison = KeyComparison::new(format, source, Some(target)).unwrap();
        assert!(!comparison.rows().is_empty());
        assert!(
            comparison.rows().iter().all(|row| row.state == KeyState::Equal),
            "{source}"
        );
    }
}

#[test]
fn names_that_an_application_can_tell_apart_are_not_equal() {
    for (source, target, expected) in [
        ("u: {m: 60, M: 9}", "u: {M: 9}", KeyState::Missing),
        ("l:\n- {t_a_1: x, t_a1: y}", "l:\n- {t_a1: y}", KeyState::Differs),
        ("l:\n- {m: x, M: y}", "l:\n- {m: z, M: y}", KeyState::Differs),
        ("app.maxSize: 1", "app.max-size: 1", KeyState::Spelling),
        ("l:\n- t_a_1: x", "l:\n- t_a1: x", KeyState::Spelling),
    ] {
        let comparison = KeyComparison::new(Yaml, source, Some(target)).unwrap();
        assert_eq!(comparison.rows()[0].state, expected, "{source}");
    }
}

#[test]
fn a_new_key_has_a_side_effect_only_if_it_can_change_another_value() {
    // `@` begins the document of a profile.
    for (source, target, expected) in [
        ("@test\na: t", "@prod\na: p\n@test", "can override prod:a"),
        ("@test\na: t", "@test\n@prod\na: p", ""),
        ("@test\na: t\n@prod\na: p", "@prod\n@test", "can override prod:a"),
        ("@test\na: t\n@prod\na: p", "@test\n@prod", ""),
        ("l: [a, b]", "z: 1\n@prod\nl: [p]", "can override prod:l"),
        ("a-b: t", "z: 1\n@prod\naB: p", "can override prod:aB"),
        ("host: t", "url: ${host:p}", "changes url through a placeholder"),
        ("host: p", "url: ${host:p}", ""),
        ("host: t", "url: ${HOST:p}", ""),
        ("a: &x t\nb: *x", "a: p", "has the source's value of a through an alias"),
        ("a: &x t\nb: *x", "a: t", ""),
        (
            "spring.profiles.active: test",
            "a: 1",
            "chooses the profiles or files that an application loads",
        ),
    ] {
        let [source, target] = [source, target].map(|it| it.replace('@', "---\nspring.profiles: "));
        let comparison = KeyComparison::new(Yaml, &source, Some(&target)).unwrap();
        let effects = comparison.rows().iter().filter_map(|row| row.side_effect.as_ref());
        assert_eq!(
            effects.map(ToString::to_string).collect::<String>(),
            expected,
            "{source}"
        );
    }
}

#[test]
fn a_change_that_could_mean_something_else_is_refused_with_its_line() {
    #[rustfmt::skip]
    let cases = [
        ("a:\n  b: 1", "z: 1\na: 5", "", "line 2 of the target: a has a value on one side"),
        ("a: 5", "z: 1\na:\n  b: 1", "", "line 2 of the target: a has a value on one side"),
        ("a.c: 1", "z: 1\na: &x\n  b: 1\nd: *x", "", "line 2 of the target: a.c is part of an anchor"),
        ("d.b: 2", "a: &x\n  b: 1\nd:\n  <<: *x", "take=*", "line 2 of the target: d.b is part of an anchor"),
        ("", "a: &x\n  b: 1\nd:\n  <<: *x\n  c: 1\n  b: 2", "remove=d.b", "line 6 of the target: after the edit, d.b"),
        ("a.c: 1", "a: {b: 1}", "", "line 1 of the target: a.c is inside braces"),
        ("a: 1\n---\nspring.profiles: x", "a: 1", "", "line 3 of the source: the target needs exactly one document for the profile x"),
        ("a: 1", "spring.profiles: x\na: 2\n---\nb: 1", "", "line 1 of the source: a would override"),
        ("a: &p x\npwd: *p", "b: 1", "take=a leave=pwd", "line 1 of the source: the secret a"),
        ("", "a: 1\n---\nspring.profiles: x\na: 2", "remove=spring.*", "line 1 of the target: after the edit, a"),
        ("pwd: &x y\nb: *x", "pwd: z", "take=b", "line 2 of the source: the secret b"),
        ("a: 1", "a: 1\na: 2", "", "line 2 of the target: this key occurs twice"),
        ("a: 1\rpassword: 2", "", "", "line 1 of the source: this line break"),
    ];
    for (source, target, rules, start) in cases {
        let error = brought(Yaml, source, target, rules).unwrap_err().to_string();
        assert!(error.starts_with(start), "{source}: {error}");
    }
}

#[test]
fn a_new_secret_is_masked_and_needs_a_rule() {
    for source in [
        "db:\n  password: x",
        "url: redis://:x@cache",
        "users:\n- name: a\n  pwd: x",
        "tokens:\n  ann: x",
        "tokens.ann: x",
        "password: 123456",
        "passwords.max: 1234",
        "password: ${DB:x}",
        "common: &p x\npassword: *p",
        "key: |\n  x",
    ] {
        let comparison = KeyComparison::new(Yaml, source, None).unwrap();
        let row = &comparison.rows()[0];
        assert_eq!(row.value(Side::Source, Secrets::Masked), Some("******"));
        assert_eq!(KeyRules::default().action("app.yaml", row), None);
    }
}

#[test]
fn a_typed_value_is_written_whole_or_refused() {
    let comparison = KeyComparison::new(Yaml, "a: 1 # why\n", Some("z: 1\n")).unwrap();
    let typed = |value: &str| {
        comparison.apply(|row| match &*row.name {
            "a" => KeyAction::Set(value.to_owned()),
            _ => KeyAction::Keep,
        })
    };
    assert_eq!(typed("'x #y'").unwrap().unwrap(), "z: 1\na: 'x #y' # why\n");
    for value in ["x #y", "x: y", "1\nz: 2", "'x", "{b: 1}", "&x y"] {
        assert!(
            typed(value).unwrap_err().to_string().contains("a is not one value"),
            "{value}"
        );
    }
}

#[test]
fn aliases_cannot_expand_without_bound() {
    for (levels, value) in [(40, "[*§, *§]"), (40, "{<<: [*§, *§]}"), (2_000, "[*§]")] {
        let level = |number: usize| {
            format!(
                "a{number}: &a{number} {}\n",
                value.replace('§', &format!("a{}", number - 1))
            )
        };
        let text = format!("a0: &a0 {{x: {}}}\n", "y".repeat(1_000)) + &(1..levels).map(level).collect::<String>();
        assert!(
            brought(Yaml, &text, "", "")
                .unwrap_err()
                .to_string()
                .contains("too many keys")
        );
    }
}

#[test]
fn a_new_key_of_a_profile_needs_a_rule_if_it_overrides_a_value_of_the_target() {
    for (shared, expected) in [
        ("a: 2", None),
        ("spring.profiles: x,y\na: 2", None),
        ("a: 1", Some(KeyAction::Copy)),
        ("b: 2", Some(KeyAction::Copy)),
    ] {
        let target = format!("{shared}\n---\nspring.profiles: x");
        let comparison = KeyComparison::new(Yaml, "a: 1\nspring.profiles: x", Some(&target)).unwrap();
        assert_eq!(
            KeyRules::default().action("app.yaml", &comparison.rows()[0]),
            expected,
            "{shared}"
        );
    }
}

#[test]
fn a_new_file_has_neither_the_keys_that_are_left_nor_secrets_in_comments() {
    #[rustfmt::skip]
    let cases = [
        (Yaml, "# why\n# pwd: x\nl:\n- a\n# - pwd: x\n- '# the secret one'\n", "# why\nl:\n- a\n- '# the secret one'\n"),
        (Yaml, "a: &a\n  u: 1\n  pwd: x\nb:\n  <<: *a\n", "a: &a\n  u: 1\nb:\n  <<: *a\n"),
        (Properties, "a=1\r\n!pwd=x\r\n#pwd=x", "a=1\r\n"),
    ];
    for (format, source, expected) in cases {
        assert_eq!(
            applied(format, source, None, "leave=*pwd take=l").unwrap().unwrap(),
            expected
        );
    }
    assert!(applied(Yaml, "a: &p x\npwd: *p", None, "take=a leave=pwd").is_err());
    assert!(applied(Yaml, "a: &a\n  u: 1\n  v: 1\nb: *a", None, "leave=a.u").is_err());
}

#[test]
fn a_typed_secret_that_spring_would_read_differently_is_refused() {
    for (format, value, is_refused) in [
        (Yaml, "012345", true),
        (Yaml, " ", true),
        (Yaml, "[x]", true),
        (Yaml, "'012345'", false),
        (Yaml, "12345", false),
        (Properties, r"a\b", true),
        (Properties, " ", true),
        (Properties, r"a\\b", false),
    ] {
        let comparison = KeyComparison::new(format, "pwd: x\n", None).unwrap();
        let error = comparison.apply(|_| KeyAction::Set(value.to_owned())).err();
        let expected = is_refused.then(|| KeyProblem::Misread { key: "pwd".to_owned() });
        assert_eq!(error.map(|it| it.problem), expected, "{value}");
    }
}

#[test]
fn a_content_with_keys_is_compared_by_key_whatever_its_name() {
    for (id, source, target, expected) in [
        ("orders", "a: 1\nb: 2", "a: 1", "by key"),
        ("orders", "a=1\nb=2", "a=1", "by key"),
        ("orders", "a=1", "a:\n  b: 1", "whole"),
        ("orders", "{\"a\": 1}", "{}", "whole"),
        ("orders", "YQ==", "Yg==", "whole"),
        ("a.yaml", "- a", "- b", "whole"),
        ("a.yaml", "a: 1\nnew: 2\n---\npool:5", "a: 1", "unreadable"),
    ] {
        let [source, target] = [source, target].map(|it| ConfigDraft {
            content: it.to_owned(),
            ..ConfigDraft::default()
        });
        let key = ConfigKey::parse("prod", "G", id).unwrap();
        let found = match FileComparison::new(&key, &source, Some(&target), None) {
            FileComparison::ByKey(_) => "by key",
            FileComparison::Whole { .. } => "whole",
            FileComparison::Unreadable(_) => "unreadable",
            FileComparison::Exempt(_) => "exempt",
        };
        assert_eq!(found, expected, "{}", source.content);
    }
}
