services:
  kafka:
    image: moldau
    ports: ["9092:9092"]
    volumes: ["./server.properties:/mnt/shared/config/server.properties:ro"]
    environment:
      - KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092
    healthcheck:
      test: /opt/kafka/bin/kafka-cluster.sh cluster-id --bootstrap-server localhost:9092
