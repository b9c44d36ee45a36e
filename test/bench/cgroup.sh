# A memory cap for brokers, page cache included, in a child of the cgroup that this shell is in.
#   create_cap MIB   exports CAPPED, the child, and UNCAPPED, where other processes belong; fails if refused
#   remove_cap       undoes it, also after a failure
own_cgroup= made_cgroups=() enabled_memory=

make_cgroup() { mkdir "$1" && made_cgroups+=("$1"); }

create_cap() {
  local path limit=memory.limit_in_bytes
  path=$(sed -n 's/^[0-9]*:memory://p' /proc/self/cgroup)
  own_cgroup=/sys/fs/cgroup/memory$path
  [ -n "$path" ] || own_cgroup=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup) limit=memory.max
  [ -e "$own_cgroup/cgroup.procs" ] || return
  export CAPPED=$own_cgroup/moldau-bench-$$ UNCAPPED=$own_cgroup
  make_cgroup "$CAPPED" || return
  if [[ ! -e $CAPPED/$limit && -e $own_cgroup/memory.max ]]; then
    # Version 2 caps only the children of a cgroup without processes, so this shell must be alone in it.
    make_cgroup "$CAPPED-client" && echo $$ >"$CAPPED-client/cgroup.procs" || return
    UNCAPPED=$CAPPED-client
    echo +memory >"$own_cgroup/cgroup.subtree_control" || return
    enabled_memory=yes
  fi
  echo $(($1 << 20)) >"$CAPPED/$limit"
}

remove_cap() {
  local cgroup
  [ -z "$enabled_memory" ] || echo -memory >"$own_cgroup/cgroup.subtree_control"
  [ "${UNCAPPED:-$own_cgroup}" = "$own_cgroup" ] || echo $$ >"$own_cgroup/cgroup.procs"
  for cgroup in "${made_cgroups[@]}"; do
    for _ in $(seq 300); do # a killed broker takes a moment to leave
      grep -q . "$cgroup/cgroup.procs" || break
      sleep 0.1
    done
    rmdir "$cgroup" || say "could not remove $cgroup"
  done
  made_cgroups=() enabled_memory=
  unset CAPPED UNCAPPED
}
