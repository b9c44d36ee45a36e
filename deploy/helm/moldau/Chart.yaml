apiVersion: v2
name: moldau
description: A streaming platform that speaks the Apache Kafka protocol
type: application
version: 0.4.0-dev
kubeVersion: ">=1.25.0-0"
