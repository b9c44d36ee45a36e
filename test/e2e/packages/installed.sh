#!/usr/bin/env bash
# installed.sh binary FILE | deb FILE checks that an installed Moldau serves a client. run.sh calls
# it in private network and mount namespaces.
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
[ "$(readlink /proc/self/ns/mnt)" != "$(readlink "/proc/$PPID/ns/mnt")" ] || die "it needs its own mount namespace; run make suite NAME=packages"
cd "$work"

serve() { # COMMAND...
  "$@" >"$work/log" 2>&1 &
  pid=$!
  started+=("$pid")
  wait_port 9092 "$pid" "$work/log"
}

write_record() { "$moldau" topic create orders && "$moldau" put orders tea; }
read_record() { [ "$("$moldau" cat orders -e)" = tea ] || die "the record did not come back"; }

check_binary() {
  moldau=$1
  serve "$moldau" dev
  write_record
  read_record
}

# serve_as_unit runs the unit's command as the unit's user.
serve_as_unit() {
  local user command
  user=$(sed -n 's/^User=//p' "$unit")
  read -ra command < <(sed -n 's/^ExecStart=//p' "$unit")
  serve setpriv --reuid "$user" --regid "$user" --clear-groups --no-new-privs "${command[@]}"
}

# Changes to the system go to overlays, and the machine's systemd is hidden from the package.
shield_system() {
  local directory
  for directory in etc usr var; do
    mkdir -p "$work/upper/$directory" "$work/overlay/$directory"
    mount -t overlay overlay -o "lowerdir=/$directory,upperdir=$work/upper/$directory,workdir=$work/overlay/$directory" "/$directory"
  done
  mount -t tmpfs tmpfs /run
}

check_deb() {
  local config=/etc/moldau/server.properties
  moldau=/usr/bin/moldau unit=/usr/lib/systemd/system/moldau.service
  if [ -e "$moldau" ] || [ -e /var/lib/moldau ]; then die "Moldau is installed on this machine; test on another"; fi
  shield_system
  dpkg -i "$1"
  [ "$(dpkg-query -W -f '${Version}' moldau)" = '1.2.3~rc.1' ] || die "the package has the wrong version"
  [ -z "$(systemd-analyze verify "$unit" 2>&1 | tee /dev/stderr)" ] || die "systemd rejects the unit"
  systemd-analyze security --offline=true --threshold=20 "$unit" | tail -1

  serve_as_unit
  write_record
  [ "$(ss -Hltn | awk '{ print $4 }')" = 127.0.0.1:9092 ] || die "the example does not listen on loopback only"
  stop_broker "$pid"

  echo num.partitions=2 >>"$config"
  dpkg -i "$1"
  dpkg --remove moldau
  grep -qx num.partitions=2 "$config" || die "a reinstallation or removal lost the edited configuration"
  dpkg --purge moldau
  if [ -e "$moldau" ] || [ -e "$config" ]; then die "the purge left files"; fi

  dpkg -i "$1"
  serve_as_unit
  read_record
  stop_broker "$pid"
  dpkg --purge moldau
}

"check_$1" "$2"
