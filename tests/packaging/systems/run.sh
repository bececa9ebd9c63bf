#!/usr/bin/env bash
# Checks the program for other systems: `run.sh [SYSTEM ...]`. Needs Debian and root, and installs missing tools with apt and rustup.
#
#   windows  builds the archive, and runs its program in Wine
#   arm      builds the archive for Linux on ARM64, and runs its program in qemu
#   macos    only checks the Rust code with the compiler, because the C code of ring and the linker need Apple's SDK
set -euo pipefail
cd "$(dirname "$0")/../../.."
[ $# -gt 0 ] || set -- windows arm macos
folder=$PWD/target/systems

install() {
  rustup target add "$1"
  shift
  dpkg --status "$@" > /dev/null 2>&1 && return
  apt-get update -qq
  apt-get install -y -qq --no-install-recommends "$@"
}

for system in "$@"; do
  case $system in
    windows) install x86_64-pc-windows-gnu gcc-mingw-w64-x86-64 wine wine64 strace ;;
    arm) install aarch64-unknown-linux-gnu gcc-aarch64-linux-gnu libc6-dev-arm64-cross make qemu-user strace ;;
    macos)
      rustup target add aarch64-apple-darwin
      # With this setting, cargo does not run the build script of ring.
      links=$(cargo metadata --locked --format-version 1 | grep -o '"links":"ring_core[^"]*' | cut -d '"' -f 4)
      cargo clippy --locked --target aarch64-apple-darwin --config "target.aarch64-apple-darwin.$links.rustc-link-lib=[]" -- -D warnings
      continue
      ;;
    *) echo "the systems are windows, arm and macos, not $system" >&2 && exit 2 ;;
  esac
  rm -rf "${folder:?}/$system"
  # The program as it is shipped. Without optimization, an emulated node is too slow for the timeouts of real clients.
  deploy/cross.sh release "$folder/$system" "$system"
  # Builds the driver of the clients now, so that the compiler does not starve running nodes.
  cargo xtask compat --help > /dev/null
  tests/compat/install.sh node java2
  # Node's client asks for pushes at the address of its machine, and nodes may push only to loopback. This namespace has no other address.
  SYSTEM=$system ARCHIVE=$(echo "$folder/$system"/muster-*) WINEPREFIX=$folder/wine PYTHONPATH=$PWD/tests/testkit \
    unshare --net sh -c 'ip link set lo up && exec python3 -B tests/packaging/systems/test_system.py --verbose'
done
