#!/usr/bin/env bash
# Installs what the tests of the console need into .cache, and runs them with the server in $MUSTER. Arguments go to node:
# `--test-name-pattern=keyboard` runs only some tests. $CHROMIUM is the browser, if it is not on the PATH. $SCREENSHOTS is a folder for
# pictures of all pages. With $FIGURES, pages with 10,000 services are measured. The reference deployment needs root.
set -euo pipefail
cd "$(dirname "$0")"
. ../../testkit/confine.sh

for tool in node npm; do
  command -v "$tool" > /dev/null || { echo "run.sh: $tool is not installed" >&2; exit 1; }
done
if [ -z "${CHROMIUM:-}" ]; then
  CHROMIUM=$(command -v chromium || command -v chromium-browser || command -v google-chrome) ||
    { echo "run.sh: chromium is not installed; CHROMIUM can name another place" >&2; exit 1; }
fi
export CHROMIUM

mkdir -p .cache
now=$(cat package.json package-lock.json | sha256sum)
if [ "$(cat .cache/stamp 2> /dev/null)" != "$now" ]; then
  cp package.json package-lock.json .cache/
  (cd .cache && npm ci --ignore-scripts --no-bin-links --no-audit --no-fund)
  echo "$now" > .cache/stamp
fi
# nginx and HAProxy.
../../integrations/infra/install.sh
# The limit is for all tests of a file together. Each one has its own.
tests=(node --test --test-timeout=1500000 --test-reporter=spec "$@")
status=0
"${tests[@]}" console.test.mjs proxies.test.mjs || status=1
# Each of these gets a new reference deployment.
./deployment.py "$MUSTER" "${tests[@]}" cluster.test.mjs || status=1
./deployment.py "$MUSTER" "${tests[@]}" truth.test.mjs || status=1
./deployment.py "$MUSTER" "${tests[@]}" keys.test.mjs || status=1
./deployment.py "$MUSTER" "${tests[@]}" actions.test.mjs || status=1
LOCALE=en-US ./deployment.py "$MUSTER" "${tests[@]}" week.test.mjs || status=1
LOCALE=zh-CN NODE_DOWN=1 ./deployment.py "$MUSTER" "${tests[@]}" week.test.mjs || status=1
exit "$status"
