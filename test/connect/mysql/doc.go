// Package mysql tests change capture against MySQL and MariaDB. The tests have the tag manual; run.sh
// installs the servers and runs them. They share one server of each product, and run one at a time on it.
package mysql
