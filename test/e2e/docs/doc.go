// Package docs holds the tests of the manual.
//
// A plain go test checks that relative links and anchors resolve, and that the README and the
// quickstart are marked up correctly. With -tags manual it also runs their shell blocks in the
// order written, in a copy of the repository. That needs bash, git, make and kcat, and ports 8083,
// 9092 and 9192 to 9197.
//
// Every ```sh block runs to completion and must succeed. Exported variables carry over to later
// blocks. A comment on the line before a block changes that:
//
//	<!-- test: background -->    a server: wait until it reports that it is ready, and leave it running
//	<!-- test: skip REASON -->   do not run the block
//	<!-- test: output -->        the block holds exactly what the previous block printed
//
// One comment stands alone, where the text tells the reader to press Ctrl-C:
//
//	<!-- test: interrupt -->     interrupt the server and wait for it to exit
package docs
