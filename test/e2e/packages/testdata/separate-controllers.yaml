x-controller: &controller
  CLUSTER_ID: cGF5bWVudHMtY2x1c3Rlcg
  KAFKA_PROCESS_ROLES: controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 101@quorum-1:9093,102@quorum-2:9093,103@quorum-3:9093
  KAFKA_LISTENERS: CONTROLLER://:9093
  KAFKA_ADVERTISED_LISTENERS: ""
  KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 2
  KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 2

x-broker: &broker
  <<: *controller
  KAFKA_PROCESS_ROLES: broker
  KAFKA_LISTENERS: PLAINTEXT://:19092,OUTSIDE://:9092

services:
  quorum-1:
    image: moldau
    environment:
      <<: *controller
      KAFKA_NODE_ID: 101
  quorum-2:
    image: moldau
    environment:
      <<: *controller
      KAFKA_NODE_ID: 102
  quorum-3:
    image: moldau
    environment:
      <<: *controller
      KAFKA_NODE_ID: 103
  broker-1:
    image: moldau
    ports: ["8091:9092"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker-1:19092,OUTSIDE://localhost:8091
  broker-2:
    image: moldau
    ports: ["8092:9092"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker-2:19092,OUTSIDE://localhost:8092
