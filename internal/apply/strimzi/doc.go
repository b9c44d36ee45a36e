// Package strimzi converts Strimzi's KafkaTopic and KafkaUser objects to the resources of moldau
// apply. Whatever it cannot honour is an error or a warning; only Kubernetes' own metadata and the
// status are passed over.
package strimzi
