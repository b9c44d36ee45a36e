// Package avro compares internal/schema/avroschema with Apache Avro for Java on generated pairs of
// schemas: the verdict of SchemaCompatibility, and the text of Schema.toString.
//
// go test checks the results that are recorded in testdata and needs no Java. run.sh asks Java about
// many more pairs, and "run.sh record" rewrites testdata, which a change of the generator requires.
package avro
