// Package jdbc turns a JDBC URL and the connection.* settings into the config of a PostgreSQL or MySQL
// driver, and tells which errors of those drivers may pass.
package jdbc
