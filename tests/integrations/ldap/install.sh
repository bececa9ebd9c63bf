#!/usr/bin/env bash
# Unpacks Debian's packages of OpenLDAP, 389 Directory Server and Samba into .cache/root: `install.sh`. Packages that the machine has are
# left out. Nothing is installed in the system, so no service starts.
# Also installs the Java client and the driver of the browser.
set -euo pipefail
cd "$(dirname "$0")"
packages=(slapd ldap-utils 389-ds-base samba samba-ad-provision samba-dsdb-modules samba-vfs-modules)

if [ "$(cat .cache/stamp 2> /dev/null)" != "${packages[*]}" ]; then
  command -v apt-get > /dev/null || { echo "install.sh: this needs Debian or Ubuntu" >&2; exit 1; }
  rm -rf .cache/root .cache/debs
  mkdir -p .cache/root/{usr,etc} .cache/debs
  plan=$(apt-get install --simulate --no-install-recommends "${packages[@]}")
  mapfile -t missing < <(awk '$1 == "Inst" { print $2 }' <<< "$plan")
  if [ ${#missing[@]} -gt 0 ]; then
    (cd .cache/debs && apt-get download --quiet=2 -o APT::Sandbox::User="$(id -un)" "${missing[@]}")
    for package in .cache/debs/*.deb; do dpkg --extract "$package" .cache/root; done
  fi
  rm -rf .cache/debs
  echo "${packages[*]}" > .cache/stamp
fi

if ! cmp -s ../../interfaces/console/package-lock.json .cache/package-lock.json || [ ! -d .cache/node_modules ]; then
  cp ../../interfaces/console/package.json ../../interfaces/console/package-lock.json .cache/
  (cd .cache && npm ci --ignore-scripts --no-bin-links --no-audit --no-fund)
fi
../../compat/install.sh java2
javac --release 25 -cp "../../compat/.cache/java2/3/lib/*" -d .cache/classes ../infra/clients/Client.java Listener.java
