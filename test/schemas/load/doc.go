// Package load has clients that write through two instances of the schema registry while a test injects
// faults. It checks that no acknowledged id is reused or lost.
package load
