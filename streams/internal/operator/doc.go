// Package operator has what the typed steps of a topology share: the records and changes that flow
// between them, and the typed side of stores. Its types live inside one task, and fail the running
// step instead of returning errors. Times are Unix milliseconds.
//
// [Concurrent] starts one goroutine for each call; nothing else here starts any.
package operator
