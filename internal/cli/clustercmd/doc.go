// Package clustercmd implements moldau cluster and moldau quorum, except for quorum recover, which
// is in package nodecmd.
package clustercmd
