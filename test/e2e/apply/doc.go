// Package apply tests moldau apply, diff and export against brokers, a schema registry and a Connect
// worker in this process. kafka.sh tests queues and connectors against Apache Kafka.
package apply
