#!/usr/bin/env bash
# Tests upgrades from the released binaries. Arguments go to go test: -short for the short form, which
# has only the latest release unless -every-release follows.
set -euo pipefail
cd "$(dirname "$0")/../../.."
source tools/goflags.sh
case " $* " in *" -short "*) ;; *) test/connect/servers/install.sh postgres mariadb ;; esac
go_test_with upgrade -timeout 60m ./test/e2e/upgrade "$@"
