// Package iceberg has DuckDB, pyiceberg and Spark read the tables of the Iceberg sink, through Apache's
// REST catalog and through the worker's. run.sh runs the suites, and tools.sh the other projects' programs.
//
// Each engine must return the expected rows, value by value. The suites fire, postgres and writers run three
// brokers and two workers, and fail unless files were merged and snapshots expired. The S3 server is not killed.
package iceberg
