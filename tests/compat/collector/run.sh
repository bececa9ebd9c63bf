#!/usr/bin/env bash
# Real senders send spans to three nodes: `run.sh MUSTER RELAY`. MUSTER is the program, and RELAY the example of the SDK:
#   cargo build -p muster-sdk --features traces --example relay
# Needs Python, Node, a JDK and Maven. The logs are in ../.cache/collector/run.
set -euo pipefail
muster=$(realpath "${1:?run.sh MUSTER RELAY}") relay=$(realpath "${2:?run.sh MUSTER RELAY}")
cd "$(dirname "$0")"
../install.sh collector
port=$(python3 -B ../../testkit/free_ports.py 0 1 2 3 4 100 101 200 201 1{000,001,100,101,200,201})
PYTHONPATH=$PWD/../../testkit exec ../.cache/collector/python/bin/python -B check.py "$muster" "$relay" "$port"
