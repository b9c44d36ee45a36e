// Package docs holds the tests of the manual.
//
// A plain go test checks that links and anchors resolve, that the front page leads to every page,
// and that the guides are marked up correctly. The guides are the README and the pages of
// docs/start, docs/use and docs/operate.
//
// With -tags manual, it also follows each guide from top to bottom, in a copy of the repository
// with moldau on the PATH. That needs bash, git, make, curl, jq, openssl and kcat. On Linux each
// guide gets a network namespace. If that is not permitted, the guides run one at a time and the
// default ports must be free.
//
// Every ```sh block runs to completion and must succeed. Exported variables carry over to later
// blocks. A comment on the line before a block changes that:
//
//	<!-- test: background -->       a server: wait until it is ready, and leave it running
//	<!-- test: background TEXT -->  the same, ready once it has printed TEXT ("-" means at once)
//	<!-- test: file NAME -->        save the block as NAME
//	<!-- test: output -->           the block holds exactly what the previous block printed
//	<!-- test: fails -->            the block must exit with an error
//	<!-- test: poll -->             repeat the block until it succeeds, and prints the output that follows it
//	<!-- test: skip REASON -->      do not run the block; its commands and flags must still exist
//
// Three comments stand alone:
//
//	<!-- test: given COMMAND -->    start a server that the text assumes to be running
//	<!-- test: do COMMAND -->       run a command that the reader does not need to see
//	<!-- test: interrupt -->        press Ctrl-C on the last server that was started
package docs
