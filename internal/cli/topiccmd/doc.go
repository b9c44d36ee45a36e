// Package topiccmd implements moldau topic, except for topic adopt, which is in package nodecmd, and
// topic restore, which is in package backupcmd.
package topiccmd
