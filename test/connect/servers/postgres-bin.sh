#!/usr/bin/env bash
# postgres-bin.sh VERSION installs that major version of PostgreSQL from conda-forge if it is missing,
# and prints the directory of its programs, for PG_BIN. It needs micromamba.
set -euo pipefail
version=${1:?name a major version}
cache=${XDG_CACHE_HOME:-$HOME/.cache}
# The servers of root run as the user postgres, who cannot enter root's home.
[ "$(id -u)" != 0 ] || cache=/var/cache
home=$cache/moldau-postgresql/$version
[ -x "$home/bin/initdb" ] || micromamba create -q -y -p "$home" -c conda-forge "postgresql=$version" >&2
echo "$home/bin"
