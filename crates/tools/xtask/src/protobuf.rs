//! `cargo xtask proto`: writes the Rust code for the messages in `proto/`.
//!
//! The code is committed, so that a build of muster needs no protobuf compiler. The compiler is behind the feature
//! `protobuf` of this program for the same reason. `--check` does not need it either: the first line of a generated file has a
//! hash of the `.proto` file and of the code.

use anyhow::Context;

/// Each file in `proto/` with the file that is generated from it.
const FILES: &[(&str, &str)] = &[
    (
        "client/nacos_grpc_service.proto",
        "crates/formats/wire/src/grpc/proto.rs",
    ),
    (
        "client/skywalking.proto",
        "crates/api/collector/src/formats/skywalking_proto.rs",
    ),
    ("disk/auth.proto", "crates/registry/auth/src/proto.rs"),
    ("disk/naming.proto", "crates/registry/naming/src/proto.rs"),
    ("disk/persistent.proto", "crates/stores/persistent/src/proto.rs"),
    ("peer/collector.proto", "crates/api/collector/src/proto.rs"),
    ("peer/consensus.proto", "crates/stores/consensus/src/proto.rs"),
    ("peer/ephemeral.proto", "crates/stores/ephemeral/src/proto.rs"),
    ("peer/membership.proto", "crates/stores/membership/src/proto.rs"),
    ("peer/operations.proto", "crates/registry/operations/src/proto.rs"),
    ("peer/peer.proto", "crates/base/transport/src/grpc/proto.rs"),
];

/// Writes the generated files. With `--check` it only tells which of them are out of date.
///
/// # Errors
/// Fails if a file is out of date (`--check`), or if a `.proto` file cannot be compiled.
pub(crate) fn run(arguments: &[String]) -> anyhow::Result<()> {
    if arguments == ["--check"] {
        return check();
    }
    write()
}

fn check() -> anyhow::Result<()> {
    for (proto, generated) in FILES {
        let text = std::fs::read_to_string(crate::root().join(generated)).context(*generated)?;
        let (first, code) = text.split_once("\n\n").unwrap_or_default();
        anyhow::ensure!(
            first == head(proto, code)?,
            "{generated} does not fit proto/{proto}, or was edited; run cargo xtask proto"
        );
    }
    Ok(())
}

/// Returns the first line of the file that is generated from `proto`.
fn head(proto: &str, code: &str) -> anyhow::Result<String> {
    let source = std::fs::read(crate::root().join("proto").join(proto)).context(proto.to_owned())?;
    // FNV-1a. It finds mistakes, and needs no library.
    let hash = source
        .iter()
        .chain(code.as_bytes())
        .fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| {
            (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3)
        });
    Ok(format!(
        "// Generated from proto/{proto} by `cargo xtask proto`. Hash: {hash:016x}"
    ))
}

#[cfg(not(feature = "protobuf"))]
fn write() -> anyhow::Result<()> {
    use crate::steps::{Step, run_all};
    let step = Step::cargo(
        "proto",
        "run --quiet --locked --package xtask --features protobuf -- proto",
    );
    run_all(vec![step], true)
}

#[cfg(feature = "protobuf")]
fn write() -> anyhow::Result<()> {
    let mut files = Vec::new();
    for (proto, generated) in FILES {
        files.push((*generated, generate(proto)?));
    }
    crate::docs::write(&files, false, "cargo xtask proto")
}

/// Chooses the Rust types for the file `name`.
#[cfg(feature = "protobuf")]
fn builder(name: &str) -> tonic_prost_build::Builder {
    // Stored maps are sorted, so that equal messages have equal bytes.
    let builder = tonic_prost_build::configure().btree_map(".muster");
    match name {
        "client/nacos_grpc_service.proto" => builder
            .build_client(false)
            .build_server(false)
            // Our own `Any`, whose value is not copied out of the received buffer.
            .extern_path(".google.protobuf.Any", "crate::grpc::Any"),
        // Agents also send these messages as JSON.
        "client/skywalking.proto" => builder
            .message_attribute(".", "#[derive(serde::Deserialize)]")
            .message_attribute(".", "#[serde(default, rename_all = \"camelCase\")]")
            .field_attribute(".", "#[serde(deserialize_with = \"super::json::lenient\")]"),
        // Fields of the type `bytes` share the buffer that they were decoded from. In other files they are copied into a `Vec`.
        "disk/persistent.proto" | "peer/consensus.proto" | "peer/peer.proto" => builder.bytes("."),
        "peer/operations.proto" => builder.type_attribute("IdRecord", "#[derive(PartialOrd, Ord)]"),
        _ => builder,
    }
}

#[cfg(feature = "protobuf")]
fn generate(name: &str) -> anyhow::Result<String> {
    use anyhow::ensure;
    let proto = crate::root().join("proto").join(name);
    let folder = proto.parent().context("a file has a folder")?;
    // Below the workspace's folder, where rustfmt finds its settings.
    let out = crate::root().join("target/proto");
    let _ = std::fs::remove_dir_all(&out);
    std::fs::create_dir_all(&out)?;
    builder(name)
        .out_dir(&out)
        .compile_fds(protox::compile([&proto], [folder])?)?;
    let file = std::fs::read_dir(&out)?
        .next()
        .context("nothing was generated")??
        .path();
    // These crates export messages, or have generated services.
    if !["nacos_grpc_service", "membership", "operations", "peer", "persistent"]
        .iter()
        .any(|stem| proto.ends_with(format!("{stem}.proto")))
    {
        let code = std::fs::read_to_string(&file)?;
        std::fs::write(
            &file,
            code.replace("pub struct", "pub(crate) struct")
                .replace("pub enum", "pub(crate) enum"),
        )?;
    }
    let formatted = std::process::Command::new("rustfmt")
        .args(["--edition", "2024"])
        .arg(&file)
        .status()
        .context("rustfmt")?;
    ensure!(formatted.success(), "rustfmt {}", file.display());
    let code = std::fs::read_to_string(file)?;
    let (_, code) = code.split_once('\n').context("the first line names prost")?;
    let code = format!("#![allow(dead_code, unreachable_pub, clippy::all, reason = \"generated code\")]\n\n{code}");
    Ok(format!("{}\n\n{code}", head(name, &code)?))
}
