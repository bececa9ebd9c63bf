#!/bin/sh
# deploy/package.sh [PROGRAM] [FOLDER]: packs the program that deploy/build.sh has written, and writes to FOLDER: a .tar.gz, a package
# for npm, a Python wheel, a .deb if dpkg-deb is installed, the container image if docker or podman runs, and the checksums of all files
# there. `cargo xtask dist` calls both scripts. If PROGRAM is named, there is no image, because deploy/Dockerfile builds its own program.
set -eu
umask 022
cd "$(dirname "$0")/.."
program=${1:-target/muster/muster}
folder=${2:-target/dist-packages}
version=$("$program" --version | cut -d ' ' -f 2)
name=muster-$version-linux-$(uname -m)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$folder"
# The newest version of glibc that the program needs. Empty if it needs none.
glibc=$(objdump --dynamic-syms "$program" | grep -o 'GLIBC_[0-9.]*' | sort -uV | tail -n 1)
glibc=${glibc#GLIBC_}
# The list of the crates in the program, which `cargo xtask dist` writes.
bill=$folder/muster.cdx.json

files=$work/$name
mkdir -p "$files/completions"
deploy/notices.py "$files"
notices=$files/THIRD-PARTY-NOTICES.txt
"$program" completion bash > "$files/completions/muster.bash"
"$program" completion fish > "$files/completions/muster.fish"
"$program" completion zsh > "$files/completions/_muster"
"$program" man "$files/man"
install -m 755 "$program" "$files/muster"
install -m 644 LICENSE deploy/systemd/muster.service deploy/systemd/muster.toml "$files"
# With the pages that muster.toml and muster.service name.
cp -r --no-preserve=mode README.md README.zh-CN.md CHANGELOG.md SECURITY.md docs "$files"
tar --create --gzip --file "$folder/$name.tar.gz" --owner 0 --group 0 --sort name --directory "$work" "$name"

if command -v dpkg-deb > /dev/null; then
  root=$work/deb
  install -D -m 755 "$program" "$root/usr/bin/muster"
  install -D -m 644 "$files/completions/muster.bash" "$root/usr/share/bash-completion/completions/muster"
  install -D -m 644 "$files/completions/muster.fish" "$root/usr/share/fish/vendor_completions.d/muster.fish"
  install -D -m 644 "$files/completions/_muster" "$root/usr/share/zsh/vendor-completions/_muster"
  install -D -m 644 -t "$root/usr/share/man/man1" "$files"/man/*
  gzip -9n "$root"/usr/share/man/man1/*
  install -D -m 644 LICENSE "$root/usr/share/doc/muster/copyright"
  # Minimal systems install no other file of this folder.
  { echo; cat "$notices"; } >> "$root/usr/share/doc/muster/copyright"
  cp -r "$files"/README*.md "$files/CHANGELOG.md" "$files/SECURITY.md" "$files/docs" "$root/usr/share/doc/muster"
  install -D -m 644 deploy/systemd/muster.toml "$root/etc/muster/muster.toml"
  install -D -m 644 deploy/systemd/muster.service "$root/usr/lib/systemd/system/muster.service"
  sed -i 's|/usr/local/bin/|/usr/bin/|' "$root/usr/lib/systemd/system/muster.service"
  install -D -m 755 -t "$root/DEBIAN" deploy/debian/postinst deploy/debian/prerm
  echo /etc/muster/muster.toml > "$root/DEBIAN/conffiles"
  cat > "$root/DEBIAN/control" << END
Package: muster
Version: $version
Architecture: $(dpkg --print-architecture)
Maintainer: muster
Section: net
Priority: optional
Depends: ${glibc:+libc6 (>= $glibc), libgcc-s1, }passwd
Description: service registry for clients of Nacos and Eureka
END
  dpkg-deb --root-owner-group --build "$root" "$folder" > /dev/null
else
  echo "no .deb, because dpkg-deb is not installed"
fi

case $(uname -m) in
  x86_64) cpu=x64 ;;
  aarch64) cpu=arm64 ;;
  *) cpu=$(uname -m) ;;
esac
libc=${glibc:+' "libc": ["glibc"],'}
npm=$work/package
install -D -m 755 "$program" "$npm/bin/muster"
install -m 644 LICENSE "$notices" "$npm"
if [ -f "$bill" ]; then install -m 644 "$bill" "$npm"; fi
cat > "$npm/package.json" << END
{
  "name": "muster-server",
  "version": "$version",
  "description": "Service registry for clients of Nacos and Eureka",
  "license": "Apache-2.0",
  "bin": { "muster": "bin/muster" },
  "os": ["linux"],$libc
  "cpu": ["$cpu"]
}
END
tar --create --gzip --file "$folder/muster-server-$version-linux-$cpu.tgz" --owner 0 --group 0 --sort name --directory "$work" package

python3 deploy/wheel.py "$program" "$version" "$glibc" "$folder" "$notices"

engine=
for candidate in docker podman; do
  if [ $# -eq 0 ] && "$candidate" info > /dev/null 2>&1; then
    engine=$candidate
    break
  fi
done
if [ -n "$engine" ]; then
  # Builds the program again, because this machine may have a newer glibc than the image.
  "$engine" build --file deploy/Dockerfile --build-arg "BUILD_PROFILE=${BUILD_PROFILE:-release}" --build-arg "VERSION=$version" --tag "muster:$version" .
  image=$folder/$name-image.tar
  "$engine" save --output "$image" "muster:$version"
  gzip --force "$image"
elif [ $# -eq 0 ]; then
  echo "no container image, because neither docker nor podman can be reached"
fi

(cd "$folder" && sha256sum muster* > SHA256SUMS)
du --apparent-size --human-readable "$program" "$folder"/*
