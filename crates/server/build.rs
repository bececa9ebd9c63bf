//! Lets the linker merge identical functions of an optimised build, if it can (docs/adr/037-one-optimised-build.md).

#![allow(
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "cargo talks to a build script in this way"
)]

use std::env::var;
use std::error::Error;
use std::process::Command;

const MERGE: &str = "-Wl,--icf=all";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    if var("PROFILE")? != "release" || var("CARGO_CFG_TARGET_OS")? != "linux" {
        return Ok(());
    }
    // Rust's own linker has the option, and GNU ld has not. Only an attempt shows which one the toolchain and its flags choose.
    let folder = var("OUT_DIR")?;
    std::fs::write(format!("{folder}/empty.rs"), "fn main() {}")?;
    let attempt = Command::new(var("RUSTC")?)
        .args([
            &format!("{folder}/empty.rs"),
            "--out-dir",
            &folder,
            "--target",
            &var("TARGET")?,
        ])
        .args(var("CARGO_ENCODED_RUSTFLAGS")?.split_terminator('\x1f'))
        .args(var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")))
        .arg(format!("-Clink-arg={MERGE}"))
        .output()?;
    if attempt.status.success() {
        println!("cargo::rustc-link-arg-bins={MERGE}");
    }
    Ok(())
}
