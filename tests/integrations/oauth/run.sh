#!/usr/bin/env bash
# Uses the OAuth2 endpoints of three nodes with clients that others have written, and calls the nodes with tokens of an identity
# provider: `run.sh MUSTER [spring]`, where MUSTER is the program. `cargo xtask oauth` builds it and runs this. With `spring`, also uses
# Spring Security and Spring's authorization server, which need a JDK and mvn.
set -euo pipefail
muster=$(realpath "${1:?run.sh MUSTER}")
spring=${2-}
cd "$(dirname "$0")"
. ../../testkit/confine.sh
cache=$PWD/.cache
mkdir -p "$cache"

now=$(cat requirements.txt package-lock.json | sha256sum)
if [ "$(cat "$cache/stamp" 2> /dev/null)" != "$now" ]; then
  rm -rf "$cache/venv" "$cache/node_modules"
  python3 -m venv "$cache/venv"
  "$cache/venv/bin/pip" install --quiet --disable-pip-version-check --requirement requirements.txt
  cp package.json package-lock.json "$cache/"
  (cd "$cache" && npm ci --silent --ignore-scripts --no-audit --no-fund)
  echo "$now" > "$cache/stamp"
fi
# Node looks for packages beside the program.
cp ./*.mjs "$cache/"
if [ -n "$spring" ]; then
  now=$(cat spring/* | sha256sum)
  if [ "$(cat "$cache/spring.stamp" 2> /dev/null)" != "$now" ]; then
    rm -rf "$cache/spring"
    mvn --batch-mode --quiet -f spring/pom.xml -Dmaven.repo.local="$cache/m2" dependency:copy-dependencies \
      -DincludeScope=runtime -DoutputDirectory="$cache/spring/lib"
    javac --release 25 -cp "$cache/spring/lib/*" -d "$cache/spring/classes" spring/Spring.java
    echo "$now" > "$cache/spring.stamp"
  fi
fi

work=$(mktemp -d)
# The commands keep their login there.
export HOME=$work
# It ends when this script does, because its input ends.
coproc identity_provider { exec node "$cache/issuer.mjs"; }
read -r ISSUER <&"${identity_provider[0]}"
export ISSUER
# Each node uses its port, and those 1000 and 1001 above it. Port + 30 is for Spring's authorization server.
port=$(python3 -B ../../testkit/free_ports.py 0 10 20 1000 1010 1020 1001 1011 1021 30 40 1040 1041)
export SPRING_ISSUER=http://127.0.0.1:$((port + 30))
issuers="{url=\"$ISSUER\",roles=[\"client_id=orders -> reader\"]}"
if [ -n "$spring" ]; then
  issuers+=",{url=\"$SPRING_ISSUER\",audiences=[\"orders\"],roles=[\"sub=orders -> reader\"]}"
fi
"$muster" dev --base-port "$port" --data-dir "$work/data" --log warn --set access.mode=enforced \
  --set access.password_grant=true --set "access.issuer=http://127.0.0.1:$port" \
  --set "access.issuers=[$issuers]" > "$work/dev.log" 2>&1 &
nodes=($!)
trap 'kill -INT "${nodes[@]}"; wait "${nodes[@]}" || true; rm -rf "$work"' EXIT
curl --silent --output /dev/null --retry 60 --retry-delay 1 --retry-all-errors --fail "http://127.0.0.1:$port/health/ready"

export MUSTER_SERVER=127.0.0.1:$port
echo an-admin-password | "$muster" user first-admin
echo an-admin-password | "$muster" login nacos
echo a-user-password | "$muster" user create ann
"$muster" role add dev ann
"$muster" permission add dev 'public:*:*' rw
"$muster" permission add reader 'public:*:*' r
page=http://127.0.0.1:9/callback
"$muster" client create portal --redirect-uri $page --rotate-refresh true --output json > "$work/portal.json"
"$muster" client create service --role dev --output json > "$work/service.json"
"$muster" client create page --public --redirect-uri $page
# Libraries differ in how they encode these characters for HTTP Basic.
export CHOSEN_SECRET='a+b c%41/=:'
moved=(client create moved --secret-file - --role dev --redirect-uri "$page" --grant-type={client_credentials,authorization_code,refresh_token,password})
"$muster" "${moved[@]}" <<< "$CHOSEN_SECRET"
"$muster" client create app --public --grant-type={password,refresh_token}
node -e '
  const { privateKey } = require("node:crypto").generateKeyPairSync("ec", { namedCurve: "P-256", privateKeyEncoding: { format: "jwk" } });
  const { d, ...key } = privateKey;
  const write = (name, content) => require("node:fs").writeFileSync(`${process.argv[1]}/${name}`, JSON.stringify(content));
  write("signer.json", { ...key, d });
  write("signer-keys.json", { keys: [key] });
' "$work"
"$muster" client create signer --role dev --keys "$work/signer-keys.json"

export SERVER=http://127.0.0.1:$port OTHER_SERVER=http://127.0.0.1:$((port + 20)) SECRETS=$work
"$cache/venv/bin/python" client.py
"$cache/venv/bin/python" defaults.py
node "$cache/client.mjs"
node "$cache/defaults.mjs"
node "$cache/external.mjs"
if [ -n "$spring" ]; then
  "$muster" client create caller --role dev --audience muster --audience shop --output json > "$work/caller.json"
  plain=127.0.0.1:$((port + 40))
  export PLAIN_SERVER=http://$plain
  env -u MUSTER_SERVER "$muster" server --listen "$plain" --data-dir "$work/plain" --set access.plain_jwt_type=true > "$work/plain.log" 2>&1 &
  nodes+=($!)
  curl --silent --output /dev/null --retry 60 --retry-delay 1 --retry-all-errors --fail "$PLAIN_SERVER/health/ready"
  echo an-admin-password | "$muster" user first-admin --server "$plain"
  echo an-admin-password | "$muster" login nacos --server "$plain"
  "$muster" "${moved[@]}" --server "$plain" <<< "$CHOSEN_SECRET"
  secret() { node -p 'JSON.parse(require("node:fs").readFileSync(process.argv[1])).client_secret' "$work/$1.json"; }
  SERVICE_SECRET=$(secret service) CALLER_SECRET=$(secret caller) \
    java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$cache/spring/classes:$cache/spring/lib/*" muster.Spring
fi
if grep --quiet --recursive --include='*.log' --regexp=an-admin-password --regexp=a-user-password --regexp=muster_code "$work"; then
  echo "a log contains a password or a code" >&2
  exit 1
fi
