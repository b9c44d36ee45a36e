// Package upgrade tests this source tree against the released binaries, which it builds from git
// history: their data must open whole, and a cluster must roll forward and back under load.
//
// The tests have the build tag "upgrade" and run on Linux. Use run.sh; docs/develop/releases.md says more.
package upgrade
