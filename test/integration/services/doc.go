// Package services tests the HTTP services against brokers, in virtual time. They share one package
// because each test binary that links the broker takes long to build.
//
// The files have the prefix of their subject:
//   - api_: the routes of internal/console/api. With -brokers, those named TestAny run against another
//     cluster, as test/e2e/api/kafka.sh does.
//   - console_: logins, sessions and fleets.
//   - registry_: the schema registry and its store.
//   - serde_: package serde, and its exchange of records with other people's clients.
//     test/schemas/clients/run.sh adds Confluent's.
package services
