#!/usr/bin/env bash
# Bundles editor.js with the versions of CodeMirror in package-lock.json. The results are committed, so that cargo alone builds muster:
# bundle.js, which starts with the licences, and bundle.path, its path on a node.
set -euo pipefail
cd "$(dirname "$0")"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp editor.js package.json package-lock.json "$work"
(
  cd "$work"
  npm ci --ignore-scripts --no-audit --no-fund
  {
    echo '/* eslint-disable */'
    echo '/*! Written by build.sh. It contains these packages:'
    find node_modules -name LICENSE -not -path '*esbuild*' | LC_ALL=C sort | while read -r licence; do
      folder=${licence%/LICENSE}
      printf '\n%s\n\n' "${folder#node_modules/}"
      cat "$licence"
    done
    echo '*/'
    node_modules/.bin/esbuild editor.js --bundle --minify --target=es2022 --legal-comments=none
  } > bundle.js
)
cp "$work/bundle.js" .
printf '/ui/editor-%s.js' "$(sha256sum bundle.js | cut -c1-16)" > bundle.path
