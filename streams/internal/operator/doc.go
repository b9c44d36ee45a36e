// Package operator has what the typed steps of a topology share: the records and changes that flow
// between them, and the typed side of stores. Its types live inside one task, and fail the running
// step instead of returning errors. Times are Unix milliseconds.
//
// A program compiles Table, KeyValues and Suppressor for each of its record types, so what needs
// only bytes is in types without parameters: HeldChanges, Lifetimes, History and pendingUpdates.
//
// [Concurrent] starts one goroutine for each call; nothing else here starts any.
package operator
