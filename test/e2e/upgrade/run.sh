#!/usr/bin/env bash
# Tests upgrades from the released binaries. Arguments go to go test: -short for the short form.
set -euo pipefail
cd "$(dirname "$0")/../../.."
case " $* " in *" -short "*) ;; *) test/connect/servers/install.sh postgres ;; esac
# -count=1: the test cache does not know that the result depends on the broker's source.
CGO_ENABLED=0 exec go test -trimpath -tags invariants,upgrade -count=1 -timeout 30m ./test/e2e/upgrade "$@"
