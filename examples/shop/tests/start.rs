//! Starts the program.

use std::process::Command;

#[test]
fn without_a_registry_the_shop_says_how_to_start_one() {
    // Port 1 is reserved, so nobody listens there.
    let shop = Command::new(env!("CARGO_BIN_EXE_muster-shop"))
        .arg("127.0.0.1:1")
        .output()
        .unwrap();
    let error = String::from_utf8(shop.stderr).unwrap();
    assert!(!shop.status.success());
    assert!(error.contains("cargo run -- dev"), "{error}");
}
