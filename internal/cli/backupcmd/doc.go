// Package backupcmd implements moldau backup and moldau topic restore. moldau restore prepares a node's
// own directories, and is in package nodecmd.
package backupcmd
