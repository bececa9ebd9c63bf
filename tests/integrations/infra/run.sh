#!/usr/bin/env bash
# Uses muster through the programs around it: `run.sh MUSTER [TEST ...]`, where MUSTER is the program. A TEST is a file without `.py`,
# such as test_dns. Everything runs on loopback.
#
#   test_dns         dig, unbound, HAProxy and nginx find instances by their names
#   test_nginx       a refused request does not make an nginx with default settings shut a node out
#   test_examples    the examples for HAProxy and nginx close the right connections
#   test_prometheus  Prometheus finds and scrapes instances
#   test_one_port    Nacos's clients for Java, Go and Python use one port of HAProxy while all nodes restart; needs a JDK, mvn and go
#   test_moves       24 Java clients that connect slowly stay listed while nodes restart; needs the same
#   test_go_moves    Go clients move although they cannot reach one node; needs go
set -euo pipefail
MUSTER=$(realpath "${1:?run.sh MUSTER [TEST ...]}")
shift
cd "$(dirname "$0")"
[ $# -gt 0 ] || set -- test_dns test_nginx test_examples test_prometheus test_one_port test_moves test_go_moves
./install.sh
clients=$PWD/../../compat/.cache
# With the versions that the compatibility tests pin.
build_go() {
  (cd ../../compat/go2 && GOPATH="$clients/go" GOFLAGS="-mod=readonly -modcacherw" GOTOOLCHAIN=local \
    go build -o "../../integrations/infra/.cache/go-$1" "../../integrations/infra/clients/$1.go")
}
if [[ $* == *test_go_moves* ]]; then build_go roamer; fi
if [[ $* == *test_one_port* || $* == *test_moves* ]]; then
  ../../compat/install.sh java2 go2 python-3
  javac --release 25 -cp "$clients/java2/3/lib/*" -d .cache/classes clients/*.java
  build_go client
fi
root=$PWD/.cache/root/usr
LD_LIBRARY_PATH=$(echo "$root"/lib/*-linux-*)
export MUSTER PYTHONPATH=$PWD/../../testkit LD_LIBRARY_PATH PATH=$root/bin:$root/sbin:$PATH:/usr/sbin
exec python3 -B -m unittest --verbose "$@"
