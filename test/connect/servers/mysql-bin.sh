#!/usr/bin/env bash
# mysql-bin.sh VERSION installs that version of MySQL from conda-forge if it is missing, and prints the
# directory of its programs, for MYSQL_BIN. It needs micromamba.
set -euo pipefail
version=${1:?name a version}
cache=${XDG_CACHE_HOME:-$HOME/.cache}
# The servers of root run as the user nobody, who cannot enter root's home.
[ "$(id -u)" != 0 ] || cache=/var/cache
home=$cache/moldau-mysql/$version
[ -x "$home/bin/mysqld" ] || micromamba create -q -y -p "$home" -c conda-forge "mysql-server=$version" >&2
echo "$home/bin"
