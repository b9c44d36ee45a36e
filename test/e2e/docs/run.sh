#!/usr/bin/env bash
# run.sh [go test flags] follows the README and every guide, as doc.go describes.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
needs make kcat curl jq openssl
build_moldau
cd "$root"
go build ./examples/... # so that no guide compiles while the servers of another run
BROKER_BIN=$moldau go_test_with manual -timeout 30m -parallel 4 ./test/e2e/docs "$@"
