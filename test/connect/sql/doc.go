// Package sql tests the SQL sink and source against PostgreSQL and MariaDB. Its tests have the build tag
// manual; run.sh installs the servers and runs them.
package sql
