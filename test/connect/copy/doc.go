// Package copy tests the copying of whole databases with the moldau binary: moldau connect verify,
// and schemas and workloads that are generated from seeds. run.sh runs it.
package copy
