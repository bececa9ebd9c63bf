#!/usr/bin/env bash
# Logs in to muster through real directories: `run.sh MUSTER [TEST ...]`, where MUSTER is the program. A TEST is a file without `.py`, or
# one test in it. Needs root, a JDK, mvn, npm and chromium. Everything runs on loopback, in a network namespace.
#
#   test_openldap  slapd, with the command line, Nacos's Java client and the console in a browser
#   test_approval  slapd again: a reviewer from the directory approves changes in a browser, and the Java client listens
#   test_389       389 Directory Server, on which FreeIPA is built
#   test_samba     Samba as Active Directory
set -euo pipefail
if [ "${1:-}" != --inside ]; then
  MUSTER=$(realpath "${1:?run.sh MUSTER [TEST ...]}")
  shift
  cd "$(dirname "$0")"
  ./install.sh
  export MUSTER
  exec ../../../.ci/isolate unshare --mount ./run.sh --inside "$@"
fi
shift
[ $# -gt 0 ] || set -- test_openldap test_approval test_389 test_samba
# The programs look for their modules in /usr. Only this mount namespace sees them there.
mount -t overlay overlay -o "lowerdir=$PWD/.cache/root/usr:/usr" /usr
export PYTHONPATH=$PWD/../../testkit PATH=$PATH:/usr/sbin
exec python3 -B -m unittest --verbose "$@"
