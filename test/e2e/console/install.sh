#!/usr/bin/env bash
# install.sh installs the packages of the browser tests, unless they are current. The lock lets
# .ci/lint-web and run.sh call it at the same time.
set -euo pipefail
cd "$(dirname "$0")"
exec 9<package-lock.json
if command -v flock >/dev/null; then flock 9; fi
[ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --silent --no-audit --no-fund --ignore-scripts
