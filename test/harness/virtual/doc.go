// Package virtual runs a test in virtual time, on a machine of its own whose network is in memory.
//
//	func TestOrders(t *testing.T) {
//		virtual.Parallel(t, func(t *testing.T) {
//			c := testcluster.Start(t, embedded.Topic("orders", 1))
//			c.Produce(&kgo.Record{Topic: "orders"})
//		})
//	}
//
// The clock moves only while every goroutine of the test waits, so a slow machine fires no timer,
// and a long timeout costs nothing. Whatever uses package sockets or http.DefaultTransport is on the
// test's network. A client of franz-go is only if it has the options of package testclient, or the
// cluster's ClientOptions. Files are real, and so are their modification times.
//
// These rules of testing/synctest apply:
//   - The clock stands still while a goroutine spins, or waits for a sync.Mutex, a real socket or a
//     process. A loop needs a pause, and a lock that is held during a wait must be a channel.
//   - Channels and timers cannot be shared with other tests.
//   - Every goroutine must end with the test.
//   - T.Run and T.Parallel cannot be called inside. Give each subtest its own call of Test, or use Step.
//
// The locks of franz-go are channels only with the build tag synctests, which make test sets.
// Without it, the same tests run on the real clock and on loopback sockets, except in Always.
package virtual
