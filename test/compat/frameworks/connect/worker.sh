# Starts distributed Connect workers and connectors. Source it after common.sh.
rest=$((port + 2)) # and the port above it
needs curl
mkdir "$work/plugins"

launch_worker() { # NUMBER [PROPERTY...]
  cat >"$work/worker$1.properties" <<P
bootstrap.servers=$bootstrap
group.id=connect-frameworks
listeners=http://127.0.0.1:$((rest + $1 - 1))
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
status.storage.topic=connect-status
config.storage.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
offset.flush.interval.ms=1000
scheduled.rebalance.max.delay.ms=0
plugin.path=$work/plugins
plugin.discovery=service_load
$(printf '%s\n' "${@:2}")
P
  launch "worker$1" env KAFKA_LOG=WARN _JAVA_OPTIONS="${cheap_jvm[*]}" "$kafka" connect-distributed "$work/worker$1.properties"
  await "worker $1" curl -sf -o /dev/null "http://127.0.0.1:$((rest + $1 - 1))/connectors"
}

connector() { # NAME JSON: made by the first worker
  curl -sSf -X PUT -H 'Content-Type: application/json' -d "$2" "http://127.0.0.1:$rest/connectors/$1/config" >"$work/connector" ||
    fail "the worker refuses connector $1"
}
