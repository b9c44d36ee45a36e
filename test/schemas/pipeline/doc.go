// Package pipeline tests change capture from PostgreSQL into Avro, a Streams job and the Parquet sink
// together, while columns are added. `make suite NAME=schemas-pipeline` starts the servers and runs it.
package pipeline
