// Package configcmd implements moldau config, except for config check, which is in package nodecmd.
// It also exports what the topic and queue commands need to change and print configs in the same
// way.
package configcmd
