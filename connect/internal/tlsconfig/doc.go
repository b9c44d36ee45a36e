// Package tlsconfig holds what connectors share to set up TLS: reading certificates and keys within
// the directories that the worker allows, and the levels of verification that database drivers offer.
package tlsconfig
