#!/usr/bin/env bash
# The kcat client of run.sh.
set -euo pipefail
while read -r name address tls mechanism user secret _; do
  protocol=plaintext args=(-b "$address" -t "$name" -m 10)
  if [ "$tls" != - ]; then protocol=ssl args+=(-X "ssl.ca.location=$PKI/ca.crt"); fi
  if [ "$tls" != - ] && [ "$tls" != ca ]; then args+=(-X "ssl.certificate.location=$PKI/$tls.crt" -X "ssl.key.location=$PKI/$tls.key"); fi
  case $mechanism in
    -) ;;
    OAUTHBEARER) args+=(-X enable.sasl.oauthbearer.unsecure.jwt=true -X "sasl.oauthbearer.config=principal=$user") ;;
    *) args+=(-X "sasl.username=$user" -X "sasl.password=$secret") ;;
  esac
  if [ "$mechanism" != - ]; then protocol=sasl_$protocol args+=(-X "sasl.mechanism=$mechanism"); fi
  args+=(-X "security.protocol=$protocol")
  if said=$(kcat -P "${args[@]}" -X message.timeout.ms=20000 <<<"$name" 2>&1) &&
    said=$(kcat -C "${args[@]}" -q -c 1 -o beginning 2>&1 </dev/null) && [ "$said" = "$name" ]; then
    echo "$name ok"
  else
    echo "$name failed $(head -1 <<<"$said" | sed 's/.*bootstrap: //')"
  fi
done
