# Three nodes on one machine. Clients on the host connect to localhost:19092, 29092 or 39092, and
# clients in this project's network to moldau-1:9092 and so on. The console is at http://localhost:18080.
name: moldau

x-node: &node
  image: moldau
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 1m
  read_only: true
  cap_drop: [ALL]
  healthcheck:
    test: [CMD, wget, -q, -O, /dev/null, "http://localhost:8080/readyz"]
    interval: 5s
    start_period: 1m

x-settings: &settings
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@moldau-1:9093,2@moldau-2:9093,3@moldau-3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENERS: INTERNAL://:9092,CONTROLLER://:9093,HOST://:9094
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_HTTP_LISTENER: ":8080"

services:
  moldau-1:
    <<: *node
    ports: ["127.0.0.1:18080:8080", "127.0.0.1:19092:9094"]
    volumes: ["data-1:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_CONSOLE_ENABLE: "true"
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://moldau-1:9092,HOST://localhost:19092

  moldau-2:
    <<: *node
    ports: ["127.0.0.1:29092:9094"]
    volumes: ["data-2:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://moldau-2:9092,HOST://localhost:29092

  moldau-3:
    <<: *node
    ports: ["127.0.0.1:39092:9094"]
    volumes: ["data-3:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://moldau-3:9092,HOST://localhost:39092

volumes:
  data-1:
  data-2:
  data-3:
