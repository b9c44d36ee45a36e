// Package clients tests that other people's schema registry clients work with Moldau's registry, and
// that they and package serde read each other's records.
//
// The test of franz-go needs only Go. run.sh installs Confluent's clients and tests them too.
package clients
