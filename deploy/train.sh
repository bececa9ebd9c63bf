#!/bin/sh
# deploy/train.sh PROGRAM: runs short benchmarks on loopback against the instrumented program of deploy/build.sh.
#
# The compiler optimises code that never runs here for size. ADR 037 names the work that the list leaves out.
set -eu
MUSTER_BIN=$(realpath "$1")
export MUSTER_BIN
# A node that is killed writes no counts.
export TEST_STOP_NODES=1
# The counters are not atomic, so many threads would lose many counts.
export TOKIO_WORKER_THREADS=2
cd "$(dirname "$0")/.."
cargo build --release --locked --package muster-benches --bin load

load() {
  echo "training: $*"
  target/release/load "$@" > /dev/null
}

calls() {
  load beside --peers muster --rounds 1 --seconds 2 --instances 2000 "$@"
}

load soak --minutes 1
load fleet --percent 1 --minutes 1
calls register --nodes 3
calls mixed
calls mixed --nodes 3 --set access.mode=enforced
calls renew
calls register --protocol grpc --nodes 3
calls list --protocol grpc
calls health --protocol grpc
load config-speed --nodes 3 --rounds 1 --seconds 2 --listeners 300
load import --nodes 3 --seconds 2 --connections 64
load restart --instances 20000
load fan-out --subscribers 300
load fetch --instances 5000
load deployment --instances 300 --seconds 5 --also udp
load spans --spans 20000
