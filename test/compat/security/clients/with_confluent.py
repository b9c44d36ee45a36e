"""The confluent-kafka client of run.sh."""

import os
import sys
import time
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition


def settings(address: str, tls: str, mechanism: str, user: str, secret: str) -> dict[str, Any]:
    pki, protocol = os.environ["PKI"], "plaintext"
    config: dict[str, Any] = {"bootstrap.servers": address}
    if tls != "-":
        protocol = "ssl"
        config["ssl.ca.location"] = f"{pki}/ca.crt"
    if tls not in ("-", "ca"):
        config["ssl.certificate.location"] = f"{pki}/{tls}.crt"
        config["ssl.key.location"] = f"{pki}/{tls}.key"
    if mechanism != "-":
        protocol = "sasl_" + protocol
        config["sasl.mechanism"] = mechanism
    if mechanism == "OAUTHBEARER":
        config["sasl.oauthbearer.method"] = "oidc"
        config["sasl.oauthbearer.token.endpoint.url"] = os.environ["TOKEN_URL"]
        config["sasl.oauthbearer.client.id"] = user
        config["sasl.oauthbearer.client.secret"] = secret
    elif mechanism != "-":
        config["sasl.username"] = user
        config["sasl.password"] = secret
    return config | {"security.protocol": protocol}


def write(topic: str, config: dict[str, Any], seconds: int) -> None:
    errors: list[KafkaError] = []
    producer = Producer(config | {"error_cb": errors.append})
    end = time.monotonic() + seconds
    while True:
        producer.produce(topic, topic, on_delivery=lambda error, _: error and errors.append(error))
        while producer.flush(0.1) and not errors:
            pass
        if errors:
            raise KafkaException(errors[0])
        if time.monotonic() >= end:
            return
        time.sleep(0.02)


def read(topic: str, config: dict[str, Any]) -> None:
    consumer = Consumer(config | {"group.id": topic, "enable.auto.commit": False})
    try:
        consumer.assign([TopicPartition(topic, 0, 0)])
        record = consumer.poll(60)
        if record is None or record.value() != topic.encode():
            raise KafkaException("the record was not read back")
    finally:
        consumer.close()


def main() -> None:
    for line in sys.stdin:
        name, address, tls, mechanism, user, secret, seconds = line.split()
        config = settings(address, tls, mechanism, user, secret)
        try:
            write(name, config, int(seconds))
            read(name, config)
            print(name, "ok")
        except KafkaException as e:
            print(name, "failed", str(e).split("bootstrap: ")[-1].replace("\n", " "))


if __name__ == "__main__":
    main()
