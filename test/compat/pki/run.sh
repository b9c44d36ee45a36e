#!/usr/bin/env bash
# run.sh starts a broker on the key stores and trust stores that keytool and openssl make, and
# connects to it with openssl, kcat and Apache Kafka's Java client. It needs those four.
#   PORT=22100  the first of 20 ports
set -euo pipefail
source "$(dirname "$0")/../../harness/lib.sh"
build_moldau
"$kafka" install >/dev/null
port=${PORT:-22100} password=store-secret
cd "$work"

quiet() { "$@" >quiet.log 2>&1 || { cat quiet.log >&2; die "failed: $*"; }; }
key_tool() { quiet keytool -J-XX:TieredStopAtLevel=1 -noprompt "$@"; }

# refused WANT COMMAND... expects the command to fail with WANT in its output.
refused() {
  if "${@:2}" >refused.log 2>&1; then die "succeeded: ${*:2}"; fi
  grep -qF -- "$1" refused.log || { cat refused.log >&2; die "no \"$1\" from: ${*:2}"; }
}

logged() { # TEXT
  for _ in $(seq 300); do ! grep -qF -- "$1" broker.log || return 0; sleep 0.1; done
  die "the broker did not log \"$1\""
}

sign() { # NAME ISSUER EXTENSION
  quiet openssl x509 -req -in "$1.csr" -CA "$2.crt" -CAkey "$2.key" -days 2 -extfile <(echo "$3") -out "$1.crt"
}

issue() { # NAME ISSUER SUBJECT EXTENSION KEY_OPTIONS...
  quiet openssl req -new -nodes -subj "$3" -keyout "$1.key" -out "$1.csr" -newkey "${@:5}"
  sign "$1" "$2" "$4"
}

say "principals: the expected values of the Go tests are Java's"
expected=$root/internal/security/certs/testdata/principals.tsv
"$kafka" java "$root/test/compat/pki/Principals.java" "$expected" | diff "$expected" - || die "Java computes other principals"

say "making stores"
host=subjectAltName=IP:127.0.0.1
quiet openssl req -x509 -nodes -newkey rsa:2048 -subj /CN=root -days 2 -keyout root.key -out root.crt
issue ca root /CN=intermediate basicConstraints=critical,CA:true rsa:2048
issue rsa ca /CN=rsa "$host" rsa:2048
issue ec ca /CN=ec "$host" ec -pkeyopt ec_paramgen_curve:P-384
issue ed ca /CN=ed "$host" ed25519
issue alice root "/O=Acme, Inc./CN=alice/emailAddress=a@example.com" extendedKeyUsage=clientAuth rsa:2048
cat ed.key ed.crt ca.crt >ed25519.pem
{ openssl rsa -in rsa.key -traditional 2>/dev/null; cat rsa.crt ca.crt; } >pkcs1.pem
{ openssl ec -in ec.key 2>/dev/null; cat ec.crt ca.crt; } >sec1.pem
{ openssl pkcs8 -topk8 -in rsa.key -passout pass:$password; cat rsa.crt ca.crt; } >encrypted.pem
{ openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES -in rsa.key -passout pass:$password; cat rsa.crt; } >obsolete.pem
quiet openssl pkcs12 -export -inkey ec.key -in ec.crt -certfile ca.crt -passout pass:$password -out openssl.p12
quiet openssl pkcs12 -export -legacy -inkey rsa.key -in rsa.crt -certfile ca.crt -passout pass:$password -out legacy.p12
quiet openssl pkcs12 -export -inkey alice.key -in alice.crt -passout pass:$password -out alice.p12

# The steps of Kafka's documentation. Without -storetype, keytool writes PKCS12 whatever the name.
store=(-keystore keytool.jks -storepass "$password")
key_tool "${store[@]}" -genkeypair -keyalg RSA -keysize 2048 -alias node -dname CN=keytool
key_tool "${store[@]}" -certreq -alias node -file keytool.csr
sign keytool root "$host"
key_tool "${store[@]}" -importcert -alias CARoot -file root.crt
key_tool "${store[@]}" -importcert -alias node -file keytool.crt
key_tool -importkeystore -srckeystore keytool.jks -srcstorepass $password -srcalias node \
  -destkeystore real.jks -deststoretype JKS -deststorepass $password -destkeypass key-secret
key_tool -keystore trust.p12 -storepass $password -importcert -alias CARoot -file root.crt
key_tool -keystore trust.jks -storetype JKS -storepass $password -importcert -alias CARoot -file root.crt

# One listener for each key store, with the trust stores in rotation.
keystores=(keytool.jks real.jks openssl.p12 legacy.p12 encrypted.pem pkcs1.pem sec1.pem ed25519.pem)
truststores=(trust.p12 trust.jks root.crt keytool.jks)
listeners= protocols=
for i in "${!keystores[@]}"; do
  listeners+=L$i://127.0.0.1:$((port + i)), protocols+=L$i:SSL,
  echo "listener.name.l$i.ssl.keystore.location=$work/${keystores[i]}"
  echo "listener.name.l$i.ssl.truststore.location=$work/${truststores[i % 4]}"
done >server.properties
plain=127.0.0.1:$((port + 10))
cat >>server.properties <<X
node.id=1
log.dirs=$work/data
listeners=${listeners}PLAINTEXT://$plain
listener.security.protocol.map=${protocols}PLAINTEXT:PLAINTEXT
ssl.client.auth=required
ssl.keystore.password=$password
ssl.truststore.password=$password
ssl.key.password=$password
listener.name.l1.ssl.key.password=key-secret
listener.name.l2.ssl.enabled.protocols=TLSv1.2
X
spawn_moldau server.properties broker.log
started+=("$broker_pid")
wait_port $((port + 10)) "$broker_pid" broker.log

say "librdkafka writes through every listener"
kcat_tls=(kcat -X security.protocol=ssl -X ssl.ca.location=root.crt)
as_alice=(-X ssl.certificate.location=alice.crt -X ssl.key.location=alice.key)
for i in "${!keystores[@]}"; do
  quiet timeout 60 "${kcat_tls[@]}" "${as_alice[@]}" -b "127.0.0.1:$((port + i))" -P -t stores -p 0 <<<"${keystores[i]}"
done

say "Java reads it back"
cat >anonymous.properties <<X
security.protocol=SSL
ssl.truststore.location=$work/trust.jks
X
cat anonymous.properties - >alice.properties <<X
ssl.keystore.location=$work/alice.p12
ssl.keystore.password=$password
X
java_at=(--bootstrap-server "127.0.0.1:$port" --command-config)
"$kafka" kafka-console-consumer "${java_at[@]}" alice.properties --topic stores --partition 0 --offset earliest \
  --max-messages ${#keystores[@]} --timeout-ms 60000 2>consumer.log | diff <(printf '%s\n' "${keystores[@]}") - || die "Java read other records"

say "bad input"
refused SslAuthenticationException "$kafka" kafka-topics "${java_at[@]}" anonymous.properties --list
logged "didn't provide a certificate"
refused "replace the key store" "$kafka" kafka-configs "${java_at[@]}" alice.properties --alter --entity-type brokers --entity-name 1 \
  --add-config "listener.name.l0.ssl.keystore.location=$work/keytool.jks"
refused "" kcat -b "127.0.0.1:$port" -L -m 1
logged "plaintext on a TLS listener"
refused "" "${kcat_tls[@]}" -b "$plain" -L -m 1
logged "TLS hello on a plaintext listener"
refused "protocol version" openssl s_client -connect "127.0.0.1:$port" -tls1_1 -cipher DEFAULT@SECLEVEL=0 </dev/null
check() { { cat server.properties; echo "$1"; } >bad.properties; "$moldau" config check bad.properties; }
refused "password is wrong" check ssl.keystore.password=wrong
refused "check ssl.key.password" check listener.name.l1.ssl.key.password=wrong
refused "openssl pkcs8 -topk8 -v2" check "listener.name.l4.ssl.keystore.location=$work/obsolete.pem"

say "a store is replaced by one of another format"
cp openssl.p12 keytool.new && mv keytool.new pkcs1.pem
logged "reloaded certificates"
served=$(openssl s_client -connect "127.0.0.1:$((port + 5))" -cert alice.crt -key alice.key </dev/null 2>/dev/null | openssl x509 -noout -subject)
[[ $served == *ec ]] || die "after the reload the certificate has $served"

! grep -E "$password|key-secret" broker.log || die "the log has a password"
sound broker.log || die "the broker reported a bug"
say ok
