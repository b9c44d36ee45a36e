// Package remote connects a command to the servers of a cluster: to brokers with [Brokers], and to
// a Connect worker or a schema registry with [REST].
//
// It resolves addresses and credentials from flags, environment variables, a client.properties file
// and the user's contexts. If a connection fails, it finds the likely cause, such as a wrong port
// or a missing login, and names the next step in the error.
//
// The package owns one file, the user's contexts.json ([ContextsFile]), which it replaces
// atomically. Its locks guard the record of failed dials, which kgo's goroutines update, and the
// login of a registry client.
package remote
