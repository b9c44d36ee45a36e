"""Copies a topic exactly once, with the values in upper case.

    pip install -r requirements.txt
    python uppercase.py BOOTSTRAP INPUT OUTPUT INSTANCE

Instances with different names share the input. The program exits on any error. Start it again
with the same name: that aborts its open transaction and resumes at the committed offsets.
"""

import sys

from confluent_kafka import Consumer, KafkaException, Message, Producer


def run(bootstrap: str, source: str, output: str, instance: str) -> None:
    producer = Producer({
        "bootstrap.servers": bootstrap,
        "transactional.id": instance,
        # With the default, sending offsets can block after all brokers were down (librdkafka 2.16).
        "metadata.recovery.strategy": "none",
    })
    consumer = Consumer({
        "bootstrap.servers": bootstrap,
        "group.id": f"uppercase-{source}",
        "group.instance.id": instance,
        "isolation.level": "read_committed",
        "enable.auto.commit": False,
        "auto.offset.reset": "earliest",
    })
    producer.init_transactions()  # aborts the open transaction of a previous run
    batch: list[Message] = []
    # A rebalance revokes all partitions, and their next owners start at the committed offsets.
    consumer.subscribe([source], on_revoke=lambda *_: batch.clear())
    while True:
        while len(batch) < 500 and (message := consumer.poll(0 if batch else 1)) is not None:
            if message.error():
                raise KafkaException(message.error())
            batch.append(message)
        if not batch:
            continue
        producer.begin_transaction()
        for message in batch:
            value = message.value()
            producer.produce(output, key=message.key(), value=value and value.upper())
        offsets = consumer.position(consumer.assignment())
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
        producer.commit_transaction()  # raises if any record was not delivered
        batch.clear()


if __name__ == "__main__":
    if len(sys.argv) != 5:
        sys.exit("usage: uppercase.py BOOTSTRAP INPUT OUTPUT INSTANCE")
    run(*sys.argv[1:])
