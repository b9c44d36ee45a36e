#!/usr/bin/env bash
# install.sh SERVER... installs the servers that are missing, from Debian's packages.
set -euo pipefail
source "$(dirname "$0")/../../harness/needs.sh"
for server in "$@"; do
  case $server in
    postgres) command -v initdb >/dev/null || compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || package=postgresql ;;
    mariadb) # The core packages have no service.
      PATH=$PATH:/usr/sbin hash mariadbd my_print_defaults 2>/dev/null || package="mariadb-server-core mariadb-client-core" ;;
    *) echo "install.sh: unknown server $server" >&2; exit 2 ;;
  esac
  if [ -n "${package:-}" ]; then
    packages $package
    if [ "$server" = postgres ]; then # Debian starts a cluster, now and at each boot
      service postgresql stop
      for file in /etc/postgresql/*/main/start.conf; do [ ! -f "$file" ] || echo manual >"$file"; done
    fi
    package=
  fi
done
