// Package kafkakinds defines the sections of moldau apply that Kafka's admin protocol covers, so
// they work on Apache Kafka too. For each, one file has the resource, its reading and its export,
// and the larger ones have their plan in a file beside it.
//
// Three guards span sections: retention.go finds the changes that delete records, acls_lockout.go
// those that would shut out the caller or the brokers, and topics_owned.go the topics that belong
// to a service.
package kafkakinds
