#!/usr/bin/env bash
# Runs two applications of Spring Cloud Hoxton against one node, which replaces their Eureka server, their authorization server and
# Zipkin: `run.sh MUSTER`, where MUSTER is the program. Needs a JDK and Maven. The logs are in ../.cache/hoxton/run.
set -euo pipefail
muster=$(realpath "${1:?run.sh MUSTER}")
cd "$(dirname "$0")"
. ../../testkit/confine.sh
../install.sh hoxton
installed=$(realpath ../.cache/hoxton)
work=$installed/run
rm -rf "$work"
mkdir "$work"
# The commands keep their login there.
export HOME=$work

port=$(python3 -B ../../testkit/free_ports.py 0 1 2 1000 1001)
node=http://127.0.0.1:$port provider=http://127.0.0.1:$((port + 1)) consumer=http://127.0.0.1:$((port + 2))
export MUSTER_SERVER=127.0.0.1:$port EUREKA=$node AUTHORIZATION_SERVER=$node ZIPKIN=$node

trap 'jobs -p | xargs -r kill -KILL 2> /dev/null || true' EXIT

# expect WHAT PATTERN COMMAND...: the output of the command must match the pattern.
expect() { within 0 "$@"; }

# within SECONDS WHAT PATTERN COMMAND...: the same, but tries again for some time.
within() {
  local until=$((SECONDS + $1)) what=$2 pattern=$3 output
  shift 3
  until output=$("$@" 2>&1) && [[ $output =~ $pattern ]]; do
    if ((SECONDS >= until)); then
      echo "FAILED $what: $output; the logs are in $work" >&2
      exit 1
    fi
    sleep 1
  done
  echo "ok $what"
}

# Prints the body and the status.
ask() { curl --silent --max-time 60 --write-out ' %{http_code}' "$@"; }

token() { curl --silent --user "$1" --request POST "$node/oauth/token?grant_type=client_credentials&scope=$2" | cut -d '"' -f 4; }

# start MAIN PROFILE PORT. The JAXB of this release train needs the property on JDK 17 and later.
start() {
  java -Xmx160m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dcom.sun.xml.bind.v2.bytecode.ClassTailor.noOptimize=true \
    -cp "$installed/classes:$installed/lib/*" "$1" --spring.profiles.active="$2" --server.port="$3" > "$work/$2.log" 2>&1 &
}

env -u MUSTER_SERVER "$muster" server --listen "127.0.0.1:$port" --data-dir "$work/data" --log debug --set collector.enabled=true \
  > "$work/muster.log" 2>&1 &
within 60 "the node is ready" ' 200$' ask "$node/health/ready"
echo an-admin-password | "$muster" user first-admin
echo an-admin-password | "$muster" login nacos
"$muster" access import clients.sql

start hoxton.Provider provider $((port + 1))
providing=$!
start hoxton.Consumer consumer $((port + 2))
called='^consumer \[ROLE_ADMIN\] 200$'
within 300 "Feign calls the provider" "$called" ask "$consumer/feign"
expect "OAuth2RestTemplate calls the provider" "$called" ask "$consumer/template"

trace=463ac35c9f6413ad
expect "a call is traced" "$called" ask --header "b3: $trace-$trace-1" "$consumer/feign"
for name in consumer provider; do
  within 30 "the trace has spans of the $name" "\"serviceName\":\"$name\"" ask "$node/api/v2/trace/$trace"
done

reading=$(token 'consumer:c0n+sumer%41==' read)
expect "a script gets a token" "$called" ask --oauth2-bearer "$reading" "$provider/who"
expect "it gets the same token again" "^$reading$" token 'consumer:c0n+sumer%41==' read
expect "a script checks it" '"active":true.* 200$' ask --user provider:provider-secret "$node/oauth/check_token?token=$reading"
expect "an unknown token is refused" 'invalid_token.* 401$' ask --oauth2-bearer unknown "$provider/who"
expect "another scope is refused" 'insufficient_scope.* 403$' \
  ask --oauth2-bearer "$(token 'consumer:c0n+sumer%41==' write)" "$provider/who"
expect "a token for another server is refused" 'resource id.* 403$' \
  ask --oauth2-bearer "$(token billing:billing-secret read)" "$provider/who"
expect "an authority is no role in muster" ' 403$' ask --oauth2-bearer "$reading" "$node/nacos/v3/admin/muster/access/clients"
expect "a token is revoked" '^ 200$' ask --data "client_id=consumer&token=$reading" \
  --data-urlencode 'client_secret=c0n+sumer%41==' "$node/oauth/revoke"
expect "a revoked token is refused" ' 401$' ask --oauth2-bearer "$reading" "$provider/who"

kill "$providing"
within 60 "the provider leaves the list" ' 404$' ask "$node/eureka/apps/PROVIDER"
within 60 "Hystrix falls back" '^fallback 200$' ask "$consumer/feign"

if grep --fixed-strings --regexp=provider-secret --regexp=c0n --regexp="$reading" "$work/muster.log"; then
  echo "FAILED the log of the node contains a secret" >&2
  exit 1
fi
