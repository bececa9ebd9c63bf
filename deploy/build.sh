#!/bin/sh
# deploy/build.sh [FOLDER]: builds the program for production and writes `muster` and `muster.debug` to FOLDER.
#
# `muster` has no symbols. Debuggers and backtraces find them in `muster.debug` if both are in the same folder.
# CARGO_PROFILE_RELEASE_DEBUG=line-tables-only adds the numbers of the lines to that file.
#
# TARGET=x86_64-unknown-linux-musl builds a program that needs no libraries of the system, as `cargo xtask dist --static` does. This needs
# musl-gcc, which Debian has in the package musl-tools, and `rustup target add x86_64-unknown-linux-musl`.
set -eu
cd "$(dirname "$0")/.."
folder=${1:-target/muster}
cargo build --release --locked --package muster-server ${TARGET:+--target "$TARGET"}
built=target/${TARGET:+$TARGET/}release/muster
mkdir -p "$folder"
objcopy --only-keep-debug "$built" "$folder/muster.debug"
objcopy --strip-all --add-gnu-debuglink="$folder/muster.debug" "$built" "$folder/muster"
