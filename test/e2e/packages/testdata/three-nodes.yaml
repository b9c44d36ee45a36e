x-common: &common
  CLUSTER_ID: staging
  KAFKA_PROCESS_ROLES: controller,broker
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka1:9093,2@kafka2:9093,3@kafka3:9093
  KAFKA_LISTENERS: PLAINTEXT://0.0.0.0:19092,OUTSIDE://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2

services:
  kafka1:
    image: moldau
    ports: ["8091:9092"]
    environment:
      <<: *common
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka1:19092,OUTSIDE://localhost:8091
    healthcheck:
      test: [CMD, /opt/kafka/bin/kafka-topics.sh, --list, "--bootstrap-server=localhost:19092"]
  kafka2:
    image: moldau
    ports: ["8092:9092"]
    environment:
      <<: *common
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka2:19092,OUTSIDE://localhost:8092
    healthcheck:
      test: [CMD, /opt/kafka/bin/kafka-topics.sh, --list, "--bootstrap-server=localhost:19092"]
  kafka3:
    image: moldau
    ports: ["8093:9092"]
    environment:
      <<: *common
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka3:19092,OUTSIDE://localhost:8093
    healthcheck:
      test: [CMD, /opt/kafka/bin/kafka-topics.sh, --list, "--bootstrap-server=localhost:19092"]
