#!/usr/bin/env bash
# install.sh postgres|mysql|mariadb installs one of Debezium's connectors with Maven, and prints the directory for plugin.path.
set -euo pipefail
cd "$(dirname "$0")"
plugins=${XDG_CACHE_HOME:-$HOME/.cache}/moldau/debezium-$1-3.7.1
if [ ! -d "$plugins" ]; then
  mvn -q -B dependency:copy-dependencies -Dconnector="$1" -DoutputDirectory="$plugins.partial/$1" >&2
  mv "$plugins.partial" "$plugins"
fi
echo "$plugins"
