// Package linkapi has the definition of a cluster link (ADR 0068), the commands with which an operator
// manages it, and their reports. It has no state.
package linkapi
