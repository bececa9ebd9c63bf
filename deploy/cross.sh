#!/bin/sh
# deploy/cross.sh PROFILE FOLDER [SYSTEM ...]: builds the program for `windows` on x86-64 and for `arm`, which is Linux on ARM64, and writes
# an archive of each to FOLDER. Without a SYSTEM, it builds those whose tools are installed.
set -eu
umask 022
cd "$(dirname "$0")/.."
profile=$1
mkdir -p "$2"
folder=$(realpath "$2")
shift 2
named=$#
[ $# -gt 0 ] || set -- windows arm
version=$(cargo pkgid --package muster-server | sed 's/.*[@#]//')
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc

for system in "$@"; do
  case $system in
    windows) target=x86_64-pc-windows-gnu tools=x86_64-w64-mingw32 name=muster-$version-windows-x86_64 program=muster.exe ;;
    arm) target=aarch64-unknown-linux-gnu tools=aarch64-linux-gnu name=muster-$version-linux-aarch64 program=muster ;;
    *) echo "the systems are windows and arm, not $system" >&2 && exit 2 ;;
  esac
  # deploy/package.sh packs the program of this machine.
  [ "$named" -gt 0 ] || [ "$target" != "$(rustc --print host-tuple)" ] || continue
  if ! command -v "$tools-gcc" > /dev/null || [ ! -d "$(rustc --print target-libdir --target "$target")" ]; then
    echo "no program for $system: it needs $tools-gcc, and rustup target add $target"
    [ "$named" -eq 0 ] || exit 1
    continue
  fi
  cargo build --profile "$profile" --locked --package muster-server --target "$target"
  mkdir "$work/$name"
  deploy/notices.py "$work/$name"
  "$tools-strip" -o "$work/$name/$program" "target/$target/$(echo "$profile" | sed 's/^dev$/debug/')/$program"
  cp -r --no-preserve=mode LICENSE README.md README.zh-CN.md CHANGELOG.md SECURITY.md docs "$work/$name"
  if [ "$system" = windows ]; then
    python3 -m zipfile --create "$folder/$name.zip" "$work/$name"
  else
    tar --create --gzip --file "$folder/$name.tar.gz" --owner 0 --group 0 --sort name --directory "$work" "$name"
  fi
done
