use super::*;

/// Reads a workspace with these files below `crates`.
fn workspace(files: &[(&str, &str)]) -> anyhow::Result<Interfaces> {
    let folder = tempfile::tempdir()?;
    for (file, text) in files.iter().chain(&[("sdk/Cargo.toml", "")]) {
        let file = folder.path().join("crates").join(file);
        fs::create_dir_all(file.parent().unwrap())?;
        fs::write(file, text)?;
    }
    of_sdk(folder.path())
}

fn sdk(root: &str, client: &str) -> Interfaces {
    workspace(&[("sdk/src/lib.rs", root), ("sdk/src/client.rs", client)]).unwrap()
}

/// Asserts the breaks between two versions of `lib.rs`.
#[track_caller]
fn assert_breaks(released: &str, later: &str, expected: &[&str]) {
    let (released, later) = (sdk(released, ""), sdk(later, ""));
    let breaks = [released.gone(&["sdk"], &later), released.grown(&later)].concat();
    let breaks: Vec<_> = breaks.iter().map(|line| line.replace("muster_sdk::", "")).collect();
    assert_eq!(breaks, expected);
}

#[test]
fn an_item_is_gone_if_it_needs_a_feature_or_has_another_signature_but_not_if_it_moves() {
    let client = "#[derive(Clone)] pub struct Client; impl Client { pub fn get(&self, key: u8) -> std::io::Error {} }";
    let released = sdk("mod client; pub use client::Client;", client);
    let moved = "pub struct Client; impl Clone for Client {} mod client;";
    let moved = sdk(
        moved,
        "use crate::Client; impl Client { pub fn get(&self, id: u8) -> Error {} }",
    );
    assert_eq!(released.gone(&["sdk"], &moved), [""; 0]);
    let root = r#"mod client; #[cfg(feature = "x")] pub use client::Client;"#;
    assert_eq!(
        released.gone(&["sdk"], &sdk(root, &client.replace("u8", "u16"))),
        [
            "sdk muster_sdk::Client: fn get(&self,u8)->Error",
            "sdk muster_sdk::Client: needs no feature"
        ]
    );
}

#[test]
fn an_exhaustive_struct_gains_no_field() {
    assert_breaks(
        "pub struct A { pub x: u8 }",
        "pub struct A { pub x: u8, pub y: u8 }",
        &["A gains field y"],
    );
    assert_breaks(
        "pub struct A(pub u8);",
        "pub struct A(pub u8, pub u8);",
        &["A gains field 1"],
    );
    assert_breaks("pub struct A;", "pub struct A { pub x: u8 }", &["A gains field x"]);
}

#[test]
fn a_struct_with_a_private_field_or_the_attribute_may_grow() {
    assert_breaks(
        "pub struct A { x: u8 }",
        "pub struct A { x: u8, pub y: u8, z: u8 }",
        &[],
    );
    assert_breaks(
        "pub struct A { pub(crate) x: u8 }",
        "pub struct A { pub x: u8, pub y: u8 }",
        &[],
    );
    assert_breaks(
        "#[non_exhaustive] pub struct A {}",
        "#[non_exhaustive] pub struct A { pub x: u8 }",
        &[],
    );
}

#[test]
fn an_exhaustive_type_gains_neither_the_attribute_nor_a_private_field() {
    let (released, expected) = ("pub struct A { pub x: u8 }", &["A is no longer exhaustive"]);
    assert_breaks(released, "#[non_exhaustive] pub struct A { pub x: u8 }", expected);
    assert_breaks(released, "pub struct A { pub x: u8, y: u8 }", expected);
    assert_breaks("pub enum A { X }", "#[non_exhaustive] pub enum A { X }", expected);
    assert_breaks(
        "pub enum A { X {} }",
        "pub enum A { #[non_exhaustive] X {} }",
        &["A::X is no longer exhaustive"],
    );
}

#[test]
fn an_enum_gains_a_variant_only_with_the_attribute() {
    assert_breaks("pub enum A { X }", "pub enum A { X, Y(u8) }", &["A gains variant Y"]);
    assert_breaks(
        "#[non_exhaustive] pub enum A { X }",
        "#[non_exhaustive] pub enum A { X, Y(u8) }",
        &[],
    );
}

#[test]
fn a_variant_gains_a_field_only_with_an_attribute_of_its_own() {
    let released = "#[non_exhaustive] pub enum A { X { a: u8 }, #[non_exhaustive] Y { a: u8 } }";
    assert_breaks(
        released,
        &released.replace("a: u8", "a: u8, b: u8"),
        &["A::X gains field b"],
    );
}

#[test]
fn an_unsealed_trait_requires_nothing_new() {
    let released = "pub trait A: Send { fn x(); fn y() {} }";
    assert_breaks(
        released,
        "pub trait A: Send { fn x() {} fn y() {} fn z() {} const C: u8 = 0; }",
        &[],
    );
    assert_breaks(
        released,
        "pub trait A: Send + Sync { fn x(); fn y(); fn z(); const C: u8; type T; }",
        &[
            "A gains required const C",
            "A gains required fn y",
            "A gains required fn z",
            "A gains required type T",
            "A gains supertrait Sync",
        ],
    );
}

#[test]
fn a_trait_is_sealed_by_a_supertrait_that_programs_cannot_name() {
    let sealed = "mod seal { pub trait Seal {} } pub trait A: seal::Seal {}";
    let grown = "mod seal { pub trait Seal {} } pub trait A: seal::Seal { fn x(); }";
    assert_breaks(sealed, grown, &[]);
    assert_breaks(
        &format!("pub {sealed}"),
        &format!("pub {grown}"),
        &["A gains required fn x"],
    );
    assert_breaks("pub trait A {}", sealed, &["A is no longer exhaustive"]);
}

#[test]
fn types_of_other_crates_count_if_the_sdk_exports_them_or_has_them_in_its_interface() {
    let root = "pub use muster_admin_model::answers::{self}; pub use muster_calls as calls;
        pub struct Client(muster_model::Unused);
        impl Client { pub fn get(&self) -> Vec<muster_model::Outer> {} fn private(_: muster_model::Unused) {} }";
    let with = |field: &str| {
        let answers = "pub mod answers { pub struct Status { NEW } } pub struct Envelope { NEW }";
        let calls = "mod rule { pub struct Rule { NEW } } pub use rule::Rule as Renamed;";
        let model = "pub struct Outer(pub Inner); pub struct Inner { NEW } pub struct Unused { NEW }";
        let [answers, calls, model] = [answers, calls, model].map(|text| text.replace("NEW", field));
        workspace(&[
            ("sdk/src/lib.rs", root),
            ("admin-model/src/lib.rs", &answers),
            ("calls/src/lib.rs", &calls),
            ("model/src/lib.rs", &model),
        ])
        .unwrap()
    };
    assert_eq!(
        with("").grown(&with("pub x: u8")),
        [
            "muster_model::Inner gains field x",
            "muster_sdk::answers::Status gains field x",
            "muster_sdk::calls::Renamed gains field x"
        ]
    );
}

#[test]
fn an_item_that_would_go_unchecked_is_an_error() {
    for (root, expected) in [
        ("mod inner {} pub use inner::*;", "name the items"),
        ("pub use muster_wire::Refusal;", "add its crate"),
        ("pub fn get() -> muster_wire::Refusal {}", "add its crate"),
    ] {
        let error = workspace(&[("sdk/src/lib.rs", root)]).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
