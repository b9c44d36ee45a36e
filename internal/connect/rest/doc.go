// Package rest is Kafka Connect's REST API for a worker: the routes, the JSON bodies and the status
// codes. It holds no state, and the command line uses its types as a client.
package rest
