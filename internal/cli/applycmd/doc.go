// Package applycmd has the commands apply, diff and export: their flags, their connections and their
// output. Package apply does the work.
package applycmd
