#!/bin/sh
# deploy/build.sh [FOLDER]: builds the program for production and writes `muster` and `muster.debug` to FOLDER.
#
# It is the program of `cargo install`, which `.ci/run --release` tests.
#
# BUILD_PROFILE=dist adds link-time and profile-guided optimisation, and builds the program twice. The first one counts what runs under
# deploy/train.sh, and the second one is optimised for these counts. That needs llvm-profdata: `rustup component add llvm-tools`, or name one
# of rustc's LLVM version in LLVM_PROFDATA. Without it, there is one build.
#
# `muster` has no symbols. Debuggers and backtraces find them in `muster.debug` if both are in the same folder.
# CARGO_PROFILE_RELEASE_DEBUG=line-tables-only adds the numbers of the lines to that file.
#
# TARGET=x86_64-unknown-linux-musl builds a program that needs no libraries of the system, as `cargo xtask dist --static` does. This needs
# musl-gcc, which Debian has in the package musl-tools, and `rustup target add x86_64-unknown-linux-musl`.
set -eu
cd "$(dirname "$0")/.."
folder=${1:-target/muster}
host=$(rustc --print host-tuple)
target=${TARGET:-$host}
profile=${BUILD_PROFILE:-release}
profdata=${LLVM_PROFDATA:-$(rustc --print sysroot)/lib/rustlib/$host/bin/llvm-profdata}
case $profile in
  release | dist) ;;
  *) echo "BUILD_PROFILE is release or dist, not $profile" >&2 && exit 2 ;;
esac

if [ "$profile" = release ] && [ "$target" = "$host" ]; then
  # In target/release, it shares its libraries with the benchmarks.
  target_option=
  built=target/release/muster
else
  # With --target, the compiler's flags do not reach build scripts and macros, so both builds of `dist` share them.
  target_option=--target=$target
  built=target/$target/$profile/muster
fi

build() {
  cargo build --profile "$profile" --locked --target-dir target --package muster-server ${target_option:+"$target_option"}
}

# build_with FLAG: adds the flag to RUSTFLAGS, in the encoded form, which allows spaces in a path.
build_with() (
  export CARGO_ENCODED_RUSTFLAGS="$1"
  for flag in ${RUSTFLAGS:-}; do
    CARGO_ENCODED_RUSTFLAGS=$(printf '%s\037%s' "$CARGO_ENCODED_RUSTFLAGS" "$flag")
  done
  build
)

build_with_pgo() {
  counts=$PWD/target/pgo
  rm -rf "$counts"
  build_with -Cprofile-generate
  LLVM_PROFILE_FILE=$counts/%m.profraw deploy/train.sh "$built"
  "$profdata" merge --output "$counts/muster.profdata" "$counts"/*.profraw
  build_with "-Cprofile-use=$counts/muster.profdata"
}

if [ "$profile" = release ]; then
  build
elif [ "${target%%-*}" != "${host%%-*}" ]; then
  echo "no profile-guided optimisation: this machine cannot run a program for $target" >&2
  build
elif ! command -v "$profdata" > /dev/null; then
  echo "no profile-guided optimisation: $profdata is missing; rustup component add llvm-tools" >&2
  build
else
  build_with_pgo
fi
mkdir -p "$folder"
objcopy --only-keep-debug "$built" "$folder/muster.debug"
objcopy --strip-all --add-gnu-debuglink="$folder/muster.debug" "$built" "$folder/muster"
