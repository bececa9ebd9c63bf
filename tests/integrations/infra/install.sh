#!/usr/bin/env bash
# Unpacks Debian's packages of the tools into .cache/root: `install.sh`. Packages that the machine has are left out. Nothing is
# installed in the system, so no daemon starts and root is not needed.
set -euo pipefail
cd "$(dirname "$0")"
packages=(bind9-dnsutils dnsperf haproxy nginx prometheus unbound)

[ "$(cat .cache/stamp 2> /dev/null)" = "${packages[*]}" ] && exit
command -v apt-get > /dev/null || { echo "install.sh: this needs Debian or Ubuntu" >&2; exit 1; }
rm -rf .cache/root .cache/debs
mkdir -p .cache/root .cache/debs
plan=$(apt-get install --simulate --no-install-recommends "${packages[@]}")
# The pages of Prometheus, and the fonts and scripts for them, are not needed.
mapfile -t missing < <(awk '$1 == "Inst" && $2 !~ /^(libjs-|node-|fonts-)/ { print $2 }' <<< "$plan")
if [ ${#missing[@]} -gt 0 ]; then
  (cd .cache/debs && apt-get download --quiet=2 -o APT::Sandbox::User="$(id -un)" "${missing[@]}")
  for package in .cache/debs/*.deb; do dpkg --extract "$package" .cache/root; done
fi
rm -rf .cache/debs
echo "${packages[*]}" > .cache/stamp
