#!/usr/bin/env bash
# run.sh [CHECK...] logs in by GSSAPI against an MIT KDC: to Moldau with its own clients, librdkafka and Java, and to
# Apache Kafka with a command and a link. About 2 min. PORT: 19740, the seven after it, and the 58th.
set -euo pipefail
source "$(dirname "$0")/../../../harness/lib.sh"
source "$root/test/harness/kdc.sh"
port=${PORT:-19740}
clear=localhost:$((port + 1)) tls=localhost:$((port + 2)) brief=localhost:$((port + 3)) target=127.0.0.1:$((port + 4))
rules='RULE:[1:$1@$0](Carol@AWAY.TEST)s/@.*//L,DEFAULT'
log=$work/moldau.log

module() { echo "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab=\"$kdc/$1.keytab\" principal=\"$2\";"; }

user() { # NAME PRINCIPAL [ENCTYPE]: writes NAME.properties and NAME-tls.properties
  keytab "$@"
  local login=(sasl.mechanism=GSSAPI sasl.kerberos.service.name=kafka "sasl.jaas.config=$(module "$1" "$2")")
  printf '%s\n' "${login[@]}" security.protocol=SASL_PLAINTEXT >"$1.properties"
  printf '%s\n' "${login[@]}" security.protocol=SASL_SSL ssl.truststore.type=PEM "ssl.truststore.location=$work/broker.crt" >"$1-tls.properties"
}

prints() { # TEXT COMMAND...
  "${@:2}" >out 2>&1 && grep -qF -- "$1" out || { cat out; tail -5 "$log"; die "${*:2}: expected $1"; }
}
fails() { # TEXT COMMAND...
  ! "${@:2}" >out 2>&1 && grep -qF -- "$1" out || { cat out; die "${*:2}: expected the error $1"; }
}
eventually() { # TEXT COMMAND...
  for _ in $(seq 120); do
    if "${@:2}" >out 2>&1 && grep -qF -- "$1" out; then return; fi
    sleep 0.5
  done
  prints "$@"
}
as() { "$moldau" "${@:2}" -b "${at:-$clear}" --command-config "$1.properties"; } # USER ARGS...
jvm() { JDK_JAVA_OPTIONS="-Djava.security.krb5.conf=$KRB5_CONFIG" timeout 300 "$kafka" "$@"; }

start_brokers() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=localhost \
    -addext subjectAltName=DNS:localhost -keyout broker.key -out broker.crt 2>openssl.log
  cat broker.key broker.crt >broker.pem
  echo "KafkaServer { $(module kafka kafka/localhost@HOME.TEST) }; KafkaClient { $(module alice alice) };" >jaas.conf
  local listeners=SASL_PLAINTEXT://$clear,SASL_SSL://$tls,BRIEF://$brief
  cat >server.properties <<X
node.id=1
log.dirs=$work/data
listeners=${listeners//localhost/127.0.0.1}
advertised.listeners=$listeners
listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,BRIEF:SASL_PLAINTEXT
inter.broker.listener.name=SASL_PLAINTEXT
listener.name.brief.connections.max.reauth.ms=4000
ssl.keystore.type=PEM
ssl.keystore.location=$work/broker.pem
sasl.kerberos.principal.to.local.rules=$rules
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:alice;User:carol
group.initial.rebalance.delay.ms=0
X
  KAFKA_OPTS=-Djava.security.auth.login.config=$work/jaas.conf spawn_moldau server.properties "$log"
  started+=("$broker_pid")
  wait_port $((port + 1)) "$broker_pid" "$log"
  printf '%s\n' node.id=1 "log.dirs=$work/target" "listeners=PLAINTEXT://$target" >target.properties
  spawn_moldau target.properties target.log
  started+=("$broker_pid")
  wait_port $((port + 4)) "$broker_pid" target.log
  as alice topic create orders
  as alice put orders first
}

check_cli() {
  at=$tls prints first as alice-tls cat orders -e
  prints first as carol cat orders -e
  fails TOPIC_AUTHORIZATION_FAILED as bob put orders denied
  fails "rejected the Kerberos ticket of alice@AWAY.TEST" as stranger topic ls
  eventually "applies to alice@AWAY.TEST" cat "$log"
  at=127.0.0.1:$((port + 1)) fails "no ticket for kafka/127.0.0.1@HOME.TEST" as alice topic ls
  fails "needs a login by Kerberos" "$moldau" topic ls -b "$clear"
  prints orders "$moldau" topic ls -b "$clear" --sasl-mechanism GSSAPI
  KRB5CCNAME=$work/none fails "run kinit" "$moldau" topic ls -b "$clear" --sasl-mechanism GSSAPI
  KAFKA_OPTS=-Djava.security.auth.login.config=jaas.conf prints orders "$moldau" topic ls -b "SASL_PLAINTEXT://$clear"
  kdc_admin HOME.TEST cpw -randkey -e aes256-sha2:normal bob
  fails "wrong keytab" as bob topic ls
}

librdkafka() { timeout 60 kcat -X sasl.mechanisms=GSSAPI -X sasl.kerberos.min.time.before.relogin=0 -X broker.address.family=v4 "$@"; }
read_by_kcat() { librdkafka -b "$clear" -X security.protocol=SASL_PLAINTEXT -C -t orders -e; }

check_kcat() {
  echo by-kcat | librdkafka -b "$tls" -X security.protocol=SASL_SSL -X ssl.ca.location=broker.crt -P -t orders
  prints by-kcat read_by_kcat
}

check_java() { # the producer outlasts two sessions
  prints "10 records sent" jvm kafka-producer-perf-test --bootstrap-server "$brief" --command-config alice.properties \
    --topic orders --num-records 10 --throughput 1 --record-size 10
  prints first jvm kafka-console-consumer --bootstrap-server "$tls" --command-config carol-tls.properties --topic orders --from-beginning --max-messages 1
  fails "invalid credentials with SASL mechanism GSSAPI" jvm kafka-topics --bootstrap-server "$clear" --command-config stranger.properties --list
}

check_link() {
  local source=(--source "$tls" --source-config alice-tls.properties --topics orders -b "$target")
  prints "has no listener with GSSAPI" "$moldau" link check "${source[@]}"
  "$moldau" link create east "${source[@]}"
  eventually first "$moldau" cat orders -e -b "$target"
}

check_connect() { # the worker has the ticket cache
  local url=http://127.0.0.1:$((port + 5))
  printf '%s\n' "bootstrap.servers=$clear" "listeners=$url" security.protocol=SASL_PLAINTEXT sasl.mechanism=GSSAPI group.id=connect \
    config.storage.topic=configs offset.storage.topic=offsets status.storage.topic=status {config,offset,status}.storage.replication.factor=1 \
    {key,value}.converter=StringConverter "files.allowed.paths=$work" >worker.properties
  "$moldau" connect worker --config worker.properties >worker.log 2>&1 &
  started=($! "${started[@]}")
  wait_port $((port + 5)) $! worker.log
  sink() { # NAME [SETTING]
    printf '%s\n' "name=$1" connector.class=FileStreamSink topics=orders "file=$work/$1.out" "${2:+consumer.override.$2}" >sink.properties
    "$moldau" connect create sink.properties --url "$url"
  }
  sink shared
  sink own "sasl.jaas.config=$(module carol Carol@AWAY.TEST)"
  eventually first cat shared.out
  eventually first cat own.out
  fails "GSSAPI needs a keytab" sink borrower "sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required useTicketCache=true;"
  fails "the worker's own" sink borrower "sasl.kerberos.ticket.cache.file=$KRB5CCNAME"
}

check_registry() {
  "$moldau" registry serve -b "$clear" --command-config alice.properties --listen "127.0.0.1:$((port + 6))" >registry.log 2>&1 &
  started=($! "${started[@]}")
  wait_port $((port + 6)) $! registry.log
  eventually _schemas as alice topic describe _schemas
}

check_rotation() {
  local cipher
  prints first read_by_kcat
  for cipher in aes128-cts aes128-sha2 aes256-sha2 aes256-cts; do
    kdc_admin HOME.TEST ktadd -k "$kdc/kafka.keytab" -e $cipher:normal kafka/localhost
    prints first read_by_kcat # with the ticket for the previous key
    kinit -kt "$kdc/alice.keytab" alice
    prints first read_by_kcat
    prints first as alice cat orders -e
  done
  kdc_admin HOME.TEST cpw -randkey kafka/localhost
  fails "rejected the Kerberos ticket" as alice topic ls
  eventually "wrong keytab" cat "$log"
  kdc_admin HOME.TEST ktadd -k "$kdc/kafka.keytab" kafka/localhost
  prints orders as alice topic ls
}

check_kafka() { # with the same JAAS file and rules
  local at=localhost:$((port + 7))
  JDK_JAVA_OPTIONS="-Djava.security.krb5.conf=$KRB5_CONFIG -Djava.security.auth.login.config=$work/jaas.conf -XX:TieredStopAtLevel=1" KAFKA_HEAP=512M KAFKA_CONF="
advertised.listeners=PLAINTEXT://$at
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT
inter.broker.listener.name=PLAINTEXT
sasl.kerberos.service.name=kafka
sasl.kerberos.principal.to.local.rules=$rules" start_kafka "$work/kafka" $((port + 7))
  as carol topic create legacy
  as alice put legacy from-kafka
  "$moldau" link create old --source "$at" --source-config alice.properties --topics legacy -b "$target"
  eventually from-kafka "$moldau" cat legacy -e -b "$target"
  stop_broker "$broker_pid"
}

packages openssl kcat libsasl2-modules-gssapi-mit
build_moldau
cd "$work"
start_kdc "$port"
keytab kafka kafka/localhost@HOME.TEST
user alice alice@HOME.TEST
user bob bob@HOME.TEST aes256-sha2
user carol Carol@AWAY.TEST
user stranger alice@AWAY.TEST
kinit -kt "$kdc/alice.keytab" alice
start_brokers
[ $# -gt 0 ] || set -- cli kcat java link connect registry rotation kafka
for check; do
  "check_$check"
  say "ok $check"
done
sound ./*.log
