// Package diagnostics is a node's side of moldau debug bundle (ADR 0083). It keeps the recent log,
// decides what of it may leave the node, and produces the parts of package debugapi.
package diagnostics
