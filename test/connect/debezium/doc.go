// Package debezium runs Debezium and Moldau's change capture over the same changes, records Debezium's
// events, and compares Moldau's with them. The tests that use it are in the directories beside this one.
package debezium
