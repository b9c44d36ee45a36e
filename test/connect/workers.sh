# Starts Connect workers, Moldau's and Apache Kafka's, from the same properties. Source it after test/harness/lib.sh.
#   worker_properties FILE BROKER_PORT REST_PORT GROUP [LINE...]
#   start_worker moldau|kafka FILE REST_PORT   returns when the worker is ready; sets worker_pid and rest
#   create_connector NAME CLASS [SETTING=VALUE...]
#   await WHAT COMMAND...                      repeats a command until it succeeds, for up to 3 minutes

worker_properties() {
  local file=$1 broker=$2 port=$3 group=$4 kind
  shift 4
  {
    printf '%s\n' "bootstrap.servers=127.0.0.1:$broker" "listeners=http://127.0.0.1:$port" "group.id=$group" \
      offset.flush.interval.ms=1000 plugin.discovery=service_load "$@"
    printf '%s.converter=org.apache.kafka.connect.storage.StringConverter\n' key value
    for kind in config offset status; do
      printf '%s\n' "$kind.storage.topic=$group-$kind" "$kind.storage.replication.factor=1"
    done
  } >"$file"
}

start_worker() {
  worker_log=$2.$1.log rest=http://127.0.0.1:$3
  if [ "$1" = moldau ]; then
    "$moldau" connect worker -c "$2" >"$worker_log" 2>&1 &
  else
    KAFKA_HEAP=1G "$kafka" connect-distributed "$2" >"$worker_log" 2>&1 &
  fi
  worker_pid=$!
  started=("$worker_pid" "${started[@]}") # workers stop before their broker
  await "the port of $1's worker" listens "$3"
  await "$1's worker" curl -fs -o /dev/null "$rest/health"
}

listens() { (echo >"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

create_connector() {
  local name=$1 config="\"connector.class\": \"$2\"" setting
  shift 2
  for setting; do config+=", \"${setting%%=*}\": \"${setting#*=}\""; done
  curl -sS --fail-with-body -o "$work/response" -X PUT -H 'Content-Type: application/json' -d "{$config}" "$rest/connectors/$name/config" ||
    die "cannot create $name: $(cat "$work/response")"
}

await() {
  local what=$1 deadline=$((SECONDS + 180))
  shift
  until "$@"; do
    if [ "$SECONDS" -ge "$deadline" ] || ! kill -0 "$worker_pid" 2>/dev/null; then
      tail -20 "$worker_log" >&2
      die "gave up waiting for $what"
    fi
    sleep "${pause:-0.05}"
  done
}

file_source=org.apache.kafka.connect.file.FileStreamSourceConnector
file_sink=org.apache.kafka.connect.file.FileStreamSinkConnector
