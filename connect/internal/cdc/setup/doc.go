// Package setup declares and reads the settings that Debezium's connectors have in common.
package setup
