// Package connectcmd implements moldau connect. Most subcommands are clients of Kafka Connect's
// REST API; those that run a worker or a connector in this process take the plugins from
// [command.Env], so the package imports no connector.
package connectcmd
