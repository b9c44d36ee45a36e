// Package format writes and reads the files of Connect's S3 and HDFS connectors: lines of JSON or
// bytes, Avro object container files and Parquet.
//
// Writing has two steps, so that a sink can reject a record when it arrives and yet keep no encoder
// for each open file. An [Encoder] checks a value and makes a [Row], which the sink buffers; a [Table]
// collects the type of the rows of one file. [Format.Write] later turns the rows into the file.
package format
