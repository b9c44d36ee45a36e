// Package settings reads configuration as names and values, for brokers, Connect workers, the console
// and clients. It has no table of settings: each of those validates its own.
//
//   - file.go, properties.go, yaml.go, overrides.go: Java properties, YAML and --override arguments.
//     Each yields entries that remember their source, so that an error can name the line.
//   - providers.go, providers_confined.go, variables.go: variables such as ${env:NAME} (KIP-421), and
//     keeping their values out of messages.
//   - list.go, host.go, units.go: values that are lists, host names, durations or sizes.
//   - console.go: the options that a broker and moldau console both pass to the web console.
//
// The package has no goroutines and no locks.
package settings
