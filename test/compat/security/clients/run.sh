#!/usr/bin/env bash
# run.sh [CLIENT...] has each client write and read a record over TLS, mutual TLS and every SASL mechanism that it has,
# and checks that wrong credentials are rejected. About 3 min. PORT: 19720 and the six after it.
#
# A client is a program that reads cases from its standard input, one a line:
#   NAME ADDRESS TLS MECHANISM USER SECRET SECONDS
# TLS is "-", "ca", or the name of a client certificate in $PKI. MECHANISM is "-" for none. For OAUTHBEARER, USER and SECRET
# are the client id and secret at $TOKEN_URL. The client keeps writing to the topic NAME for SECONDS, at least once, reads
# the first record, and prints "NAME ok" or "NAME failed ERROR".
set -euo pipefail
source "$(dirname "$0")/../../../harness/lib.sh"
here=$root/test/compat/security/clients
cache=${XDG_CACHE_HOME:-$HOME/.cache}/moldau-conformance
source "$root/test/compat/conformance/clients.sh" # for its installers
port=${PORT:-19720}
sasl=127.0.0.1:$port sasl_tls=127.0.0.1:$((port + 1)) tls=127.0.0.1:$((port + 2)) mutual=127.0.0.1:$((port + 3)) brief=127.0.0.1:$((port + 4))
http=127.0.0.1:$((port + 5)) issuer=http://127.0.0.1:$((port + 6))
export PKI=$work/pki TOKEN_URL=$issuer/token
password='p4ss-wörd²' # SASLprep would change it, and Kafka's clients do not apply that
log=$work/moldau.log

certificate() { # NAME ISSUER [COMMON-NAME]; an authority if ISSUER is NAME
  local args=(-CA "$PKI/$2.crt" -CAkey "$PKI/$2.key" -addext basicConstraints=CA:false -addext subjectAltName=IP:127.0.0.1)
  [ "$1" != "$2" ] || args=()
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj "/CN=${3:-$1}" "${args[@]}" \
    -keyout "$PKI/$1.key" -out "$PKI/$1.crt" 2>"$work/openssl.log" || die "openssl: $(cat "$work/openssl.log")"
  cat "$PKI/$1.key" "$PKI/$1.crt" >"$PKI/$1.pem"
}

start_servers() {
  needs openssl
  mkdir "$PKI"
  certificate ca ca; certificate broker ca; certificate alice ca
  certificate forged forged ca; certificate mallory forged # by the issuer's name, so that clients present it
  npm_install oidc oauth2-mock-server@8.2.3
  NODE_PATH=$cache/npm-oidc/node_modules SECRET=client-secret node "$here/oidc.js" $((port + 6)) >"$work/oidc.log" 2>&1 &
  started+=($!)
  wait_port $((port + 6)) $! "$work/oidc.log"
  printf 'admin-secret\r\n' >"$work/admin.password"
  cat >"$work/server.properties" <<X
node.id=1
log.dirs=$work/data
listeners=SASL_PLAINTEXT://$sasl,SASL_SSL://$sasl_tls,SSL://$tls,MUTUAL://$mutual,BRIEF://$brief
listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,SSL:SSL,MUTUAL:SSL,BRIEF:SASL_PLAINTEXT
inter.broker.listener.name=SSL
http.listener=$http
group.initial.rebalance.delay.ms=0
ssl.keystore.type=PEM
ssl.keystore.location=$PKI/broker.pem
ssl.truststore.type=PEM
ssl.truststore.location=$PKI/ca.crt
listener.name.mutual.ssl.client.auth=required
listener.name.brief.connections.max.reauth.ms=5000
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="$password";
sasl.oauthbearer.jwks.endpoint.url=$issuer/jwks
sasl.oauthbearer.expected.issuer=$issuer
sasl.oauthbearer.expected.audience=moldau
bootstrap.admin.user=admin
bootstrap.admin.password.file=$work/admin.password
X
  build_moldau
  spawn_moldau "$work/server.properties" "$log"
  started+=("$broker_pid")
  wait_port $((port + 4)) "$broker_pid" "$log"
}

users() { # ARGS...: kafka-configs as the first admin
  cat >"$work/admin.properties" <<X
security.protocol=SASL_PLAINTEXT
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="admin-secret";
X
  LC_ALL=C.UTF-8 timeout 300 "$kafka" kafka-configs --bootstrap-server "$sasl" --command-config "$work/admin.properties" --entity-type users "$@"
}

# cases prints the cases of a client, each after the outcome that it must have.
cases() { # CLIENT MECHANISM...
  local client=$1 m secret; shift
  echo "ok $client-tls $tls ca - - - 0"
  echo "ok $client-mutual $mutual alice - - - 0"
  echo "failed $client-mutual-forged $mutual mallory - - - 0"
  for m; do
    secret=$password; [ "$m" != OAUTHBEARER ] || secret=client-secret
    echo "ok $client-$m $sasl - $m alice $secret 0"
    echo "ok $client-$m-tls $sasl_tls ca $m alice $secret 0"
    echo "failed $client-$m-wrong $sasl - $m alice wrong 0"
  done
  echo "failed $client-unknown $sasl - SCRAM-SHA-256 nobody $password 0"
  [ "$client" = kcat ] || echo "ok $client-reauth $brief - SCRAM-SHA-512 alice $password 8" # librdkafka has it from 2.2
}

logins() { # LABELS
  curl -fsS "http://$http/metrics" | awk -v labels="$1" '/^moldau_sasl_logins_total/ && $1 ~ labels {n += $2} END {print n + 0}'
}

# check runs a client on the cases in $work/cases. A failure counts only if the broker has counted a rejection too.
check() { # CLIENT COMMAND...
  local client=$1 m renewed; shift
  local -A rejected
  renewed=$(logins reauthenticated)
  for m in $(awk '$1 == "failed" && $5 != "-" {sub(/\/.*/, "", $5); print $5}' "$work/cases"); do rejected[$m]=$(logins "$m.*failed"); done
  cut -d' ' -f2- "$work/cases" | LC_ALL=C.UTF-8 timeout 600 "$@" >"$work/$client.out" 2>"$work/$client.err" || { tail "$work/$client.err" >&2; die "$client ended with an error"; }
  cut -c1-170 "$work/$client.out"
  diff <(awk '{print $2, $1}' "$work/cases") <(cut -d' ' -f1,2 "$work/$client.out") >&2 || die "$client: the outcomes differ (< expected, > actual)"
  for m in "${!rejected[@]}"; do [ "$(logins "$m.*failed")" -gt "${rejected[$m]}" ] || die "$client: the broker rejected no $m login"; done
  if grep -q -- -reauth "$work/cases"; then [ "$(logins reauthenticated)" -gt "$renewed" ] || die "$client did not re-authenticate"; fi
}

passwords=(PLAIN SCRAM-SHA-256 SCRAM-SHA-512)

login_java() {
  "$kafka" install >/dev/null
  "$(java_home)/javac" -proc:none -d "$work/java" -cp "${KAFKA_JARS:-$HOME/.cache/apache-kafka/4.4.0}/*" "$here/Login.java"
  cases java "${passwords[@]}" OAUTHBEARER >"$work/cases"
  CP=$work/java check java "$kafka" java Login
}

login_kcat() { # Debian's is built without OIDC, and can only make unsigned tokens
  needs kcat
  { cases kcat "${passwords[@]}"; echo "failed kcat-unsigned $sasl - OAUTHBEARER alice - 0"; } >"$work/cases"
  check kcat "$here/kcat.sh"
}

login_confluent_kafka() {
  local venv=$cache/python-security
  [ -x "$venv/bin/python" ] || python3 -m venv "$venv"
  "$venv/bin/pip" install -q confluent-kafka==2.16.0
  cases confluent "${passwords[@]}" OAUTHBEARER >"$work/cases"
  check confluent-kafka "$venv/bin/python" "$here/with_confluent.py"
}

login_go() { # CLIENT MECHANISM...
  (cd "$root/test/compat/conformance/go" && go build -o "$work/login" ./login)
  cases "$@" >"$work/cases"
  sed -i 's|^\([a-z]* [^ /]*\)/|\1-|' "$work/cases" # a topic's name has no slash
  check "$1" "$work/login" "$1"
}
login_franz_go() { login_go franz-go "${passwords[@]}" OAUTHBEARER; }
login_sarama() { login_go sarama "${passwords[@]}" OAUTHBEARER PLAIN/v0 SCRAM-SHA-256/v0; } # v0: raw tokens

login_kafkajs() {
  npm_install security-kafkajs kafkajs@2.2.4
  cases kafkajs "${passwords[@]}" OAUTHBEARER >"$work/cases"
  NODE_PATH=$cache/npm-security-kafkajs/node_modules check kafkajs node "$here/kafkajs.js"
}

needs curl
start_servers
# One request may name a user only once, as in Apache Kafka.
users --alter --entity-name alice --add-config "SCRAM-SHA-256=[iterations=8192,password=$password]"
users --alter --entity-name alice --add-config "SCRAM-SHA-512=[password=$password]"
clients=("$@")
[ $# -gt 0 ] || clients=(java kcat confluent-kafka franz-go sarama kafkajs)
for client in "${clients[@]}"; do "login_${client//-/_}"; done

users --alter --entity-name alice --delete-config SCRAM-SHA-512
users --describe --entity-name alice | tee "$work/described"
grep -q "'alice' are SCRAM-SHA-256=iterations=8192\$" "$work/described" || die "kafka-configs describes something else"
[ "$(logins expired)" = 0 ] || say "note: $(logins expired) sessions expired before their client re-authenticated"
! grep -F -e "$password" -e admin-secret -e client-secret -e eyJ "$log" || die "the log has a secret"
"$moldau" debug dump-log --records "$work"/data/__cluster_metadata-0/*.log >"$work/dump"
[ "$(grep -c 'hidden: SCRAM credentials' "$work/dump")" = 3 ] || die "dump-log does not hide the credentials of admin and alice"
sound "$log"
say "every client logged in, and was rejected with wrong credentials"
