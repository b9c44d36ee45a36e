services:
  kafka:
    image: moldau
    ports: ["9092:9092"]
    healthcheck:
      test: [CMD, moldau, cluster, health]
