#!/usr/bin/env bash
# Tests the alert rules in deploy/prometheus. Needs promtool.
set -euo pipefail
cd "$(dirname "$0")"
exec promtool test rules ./*_test.yaml
