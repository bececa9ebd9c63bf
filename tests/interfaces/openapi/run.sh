#!/usr/bin/env bash
# Tries every call of a running node against the node's own description: `run.sh http://HOST:PORT [PREFIX]`. The node is to be
# empty, of no use to anybody else, and restricted to loopback by `egress.allowed`, because some calls name invented servers.
# `cargo xtask openapi` starts one and runs this. MAX_EXAMPLES: calls of each operation.
# PHASES: examples,coverage,fuzzing also goes to every limit that the description names.
set -euo pipefail
cd "$(dirname "$0")"
root=${1:?run.sh http://HOST:PORT [PREFIX]}
base=$root${2-/nacos}
cache=$PWD/.cache
mkdir -p "$cache"

now=$(sha256sum < requirements.txt)
if [ "$(cat "$cache/stamp" 2> /dev/null)" != "$now" ]; then
  rm -rf "$cache/venv"
  python3 -m venv "$cache/venv"
  "$cache/venv/bin/pip" install --quiet --disable-pip-version-check --requirement requirements.txt
  echo "$now" > "$cache/stamp"
fi

ask() { curl --silent --show-error --fail --output /dev/null "$@"; }
# Nothing is probed or timed out from here on: invented addresses are not to be connected to.
ask -X PUT "$base/v1/ns/operator/switches?entry=check&value=false"
# What half of the calls then find, by the names of schemathesis.toml: a service of each kind, and a subscriber.
for ip in 10.0.0.1 10.0.0.2; do
  ask -X POST "$base/v1/ns/instance?serviceName=orders&ip=$ip&port=8080"
  ask -X POST "$base/v1/ns/instance?serviceName=ledger&ip=$ip&port=8080&ephemeral=false"
done
ask -A Nacos-Java-Client:v1.4.6 "$base/v1/ns/instance/list?serviceName=orders&udpPort=9&clientIP=127.0.0.1"

# Left out, each with its reason:
leave_out=(
  # answered 501 on purpose, which the check for server errors does not know; tests/interfaces/api has a test of each
  --exclude-by '/x-not-offered == true'
  # adds members that do not exist, with which the node has no majority any more; a removal of the last one is refused
  --exclude-operation-id admin_member_add
  --exclude-operation-id admin_member_remove
  # wait for servers that do not exist
  --exclude-operation-id admin_migration_plan
  --exclude-operation-id admin_migration_start
  # waits for a member that does not exist
  --exclude-operation-id admin_transfer_leader
  # overriddenServerStatus closes the node, check has it connect to invented addresses
  --exclude-operation-id switch_update
  --exclude-operation-id v2_switch_update
  --exclude-operation-id v3_switch_update
  --exclude-operation-id put_v1_ns_ops_switches
  --exclude-operation-id put_v2_ns_ops_switches
)
# It keeps notes in the folder where it stands, and would begin the next run with them.
cd "$cache"
rm -rf .schemathesis
# One worker: Python before 3.12 parses in parallel badly, and the node is not what takes the time.
"$cache/venv/bin/schemathesis" --config-file ../schemathesis.toml run "$base/openapi.json" \
  --phases "${PHASES:-examples,fuzzing}" --max-examples "${MAX_EXAMPLES:-20}" --workers 1 --continue-on-failure \
  --checks not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance \
  --generation-database none \
  "${leave_out[@]}"
ask "$root/health/ready"
