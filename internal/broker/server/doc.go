// Package server is the broker's network layer. It accepts connections, reads Kafka requests,
// passes them to a [Handler], and writes the responses in request order.
//
// # The life of a request
//
// Each connection ([Conn]) has one goroutine, its reader. The reader reads a frame into a pooled
// buffer, called a chunk (input.go), wraps it in an [Exchange], and calls the handler itself.
// Unlike in Apache Kafka, there is no request queue and no pool of handler threads.
//
// A handler either responds before it returns, or calls [Exchange.Defer] and responds later from
// any goroutine. Produce defers while it waits for replicas or an fsync. The [Policy] of an API
// says whether its requests may start while earlier responses are outstanding; most may not.
//
// Responses are queued in request order, and coalesced into few writes (output.go, send.go and
// write.go). The reader flushes them when no more input is available, or when it has read or queued
// enough since the first of them.
//
// On Linux, records go from the log's files to a plaintext socket without being copied (ADR 0027).
// Every request ends in one call of Deps.Completed.
//
// # Authentication
//
// Every connection has an [Identity]. On a TLS listener the reader first runs the handshake
// (tls.go). crypto/tls then sits between the connection and its transport, and never blocks
// (transport_tls.go). On a SASL listener, only login requests are served until the client has
// authenticated (auth.go).
//
// A connection from another node starts with a hello frame (see package peer), which [Peers]
// authenticates. Its requests then count as that node's. Listeners served by [Server.ServeNodes]
// accept nothing else. Nodes have their own memory budget and connection limit, which clients
// cannot exhaust, and are never closed as idle. On a client listener, however, a node's connection
// counts toward the clients' limits, and its hello is read into the clients' memory.
//
// # Limits
//
//   - The number of connections, shared fairly among principals at the limit (accept.go,
//     guests.go).
//   - The frame size, and the requests and response bytes outstanding on a connection (limits.go).
//   - The memory of all connections together (memory.go). An idle connection holds no buffer, and
//     one whose next request waits for an earlier response holds only what it has received.
//   - Idle time, time without progress, and a minimum transfer rate while others wait for memory
//     (sweep.go, ADR 0029).
//   - Quotas on request time and on new connections (throttle.go, throttle_accept.go).
//   - The rate of log lines (bounded_log.go, log_limiter.go).
//
// # Concurrency
//
// There is one goroutine for each listener, one reader for each connection, and one sweeper.
// Short-lived goroutines write deferred responses that cannot be sent at once, and close stalled
// connections.
//
// Server.mu and Conn.mu are never held together. memoryPool.mu, pipes.mu and LogLimiter.mu are
// leaves, and memoryPool.mu may be taken under Conn.mu. No lock is held across a blocking read or
// write, or a call of a handler.
//
// Kafka counterparts: SocketServer (Acceptor, Processor), Selector, KafkaChannel, RequestChannel
// and MemoryPool.
package server
