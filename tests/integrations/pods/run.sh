#!/usr/bin/env bash
# Tests `pods.mode` with a real kube-apiserver and etcd, and the preStop hook: `run.sh MUSTER [TEST...]`, such as `test_watch`.
# Needs root for a network namespace, micromamba and openssl. test_deployment and test_hook also need a JDK and Maven.
set -euo pipefail
MUSTER=$(realpath "$1")
shift
cd "$(dirname "$0")"
root=$(realpath ../../..)
[ $# -gt 0 ] || set -- test_watch test_deployment test_hook
python3 "$root/tests/packaging/kubernetes.py" --install
if [[ $* == *test_deployment* || $* == *test_hook* ]]; then
  ../../compat/install.sh spring eureka-spring dubbo
fi
export MUSTER PATH=$root/target/tools/kubernetes/bin:$PATH:/usr/sbin PYTHONPATH=$root/tests/testkit PYTHONDONTWRITEBYTECODE=1
# The addresses of the pods are on loopback, and there is no other route.
exec unshare --net sh -ec 'ip link set lo up; ip address add 10.244.0.1/16 dev lo; exec python3 -m unittest --verbose "$@"' sh "$@"
