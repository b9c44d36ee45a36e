// Package postgres captures the changes of a PostgreSQL database, with the settings and events of
// Debezium's connector, and has the two transforms that go with it. See docs/use/connect/postgres.md.
package postgres
