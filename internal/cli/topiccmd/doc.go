// Package topiccmd implements moldau topic, except for topic adopt, which is in package nodecmd.
package topiccmd
