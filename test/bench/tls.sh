# prepare_tls makes a certificate in $work. It sets CA_FILE for clients and tls_conf for both kinds of broker.
prepare_tls() {
  CA_FILE=$work/certificate.pem
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=bench -addext subjectAltName=IP:127.0.0.1 \
    -keyout "$work/key.pem" -out "$CA_FILE" 2>/dev/null
  cat "$work/key.pem" "$CA_FILE" >"$work/keystore.pem"
  # Both sides get the suite that Moldau negotiates. Kafka's default is AES-256, which is slower.
  tls_conf="
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:SSL
inter.broker.listener.name=PLAINTEXT
ssl.cipher.suites=TLS_AES_128_GCM_SHA256
ssl.keystore.type=PEM
ssl.keystore.location=$work/keystore.pem
ssl.truststore.type=PEM
ssl.truststore.location=$CA_FILE"
}
