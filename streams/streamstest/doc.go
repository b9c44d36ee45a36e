// Package streamstest runs a topology without a broker, for tests.
//
//	d := streamstest.New(t, wordCount)
//	streamstest.Input(d, lines).Send("", "to be or not to be")
//	got := streamstest.Latest(streamstest.Output(d, counts)) // {"to": 2, "be": 2, "or": 1, "not": 1}
//
// The driver is synchronous: when Send returns, the record and all that followed from it have been
// processed and committed. It runs the same tasks as an application, with all stores in memory.
// Tables emit every update, whereas an application coalesces them between commits, unless the test
// asks for that with [CommitEvery].
package streamstest
