package server

import "time"

// Limits on connections. Config.MemoryBytes bounds the memory of all clients together.
const (
	// unpipelinedMin is the number of consecutive unpipelined requests from which a client counts
	// as unpipelined. One is not enough: that also happens now and then with pipelining.
	unpipelinedMin = 2

	// The reader stops starting requests while waitingRequestsMax requests wait for their
	// responses, or unsentBytesMax bytes of responses wait for the peer.
	waitingRequestsMax = 64
	unsentBytesMax     = 8 << 20
	// checksumBytesMin is the size from which a Produce request is checksummed incrementally, as it
	// arrives. A smaller one is still in the CPU cache when it is served.
	checksumBytesMin = 128 << 10
	// flushBytes is the size at which queued responses are flushed even if more requests are
	// buffered.
	flushBytes = 64 << 10
	// aheadBytesMax is the most that is read before a ready response is flushed.
	aheadBytesMax = 256 << 10
	// readAheadBytesMax is the most that is read past the end of a frame in a large chunk.
	readAheadBytesMax = 64 << 10
	// mergeBytesMax is the largest response that is appended to the previous one's buffer. Larger
	// ones are written from their own.
	mergeBytesMax = 16 << 10
	// pagesBytesMin is the size from which a zero-copy send of a file range is cheaper than reading
	// it and writing it together with the surrounding bytes.
	pagesBytesMin = 16 << 10
	// stashBytesMax is the largest partial frame that is copied out of its chunk, so that the chunk
	// can be released while the rest is awaited.
	stashBytesMax = 4 << 10

	// nodeMemoryBytes is the memory budget for connections from nodes. It is separate from the
	// clients' budget, so that neither can make the other wait.
	nodeMemoryBytes = 64 << 20
	// nodeConnectionsMax bounds the connections to node listeners, including those that have not
	// sent a hello yet. handshakeTimeout bounds the hello and the rest of the handshake.
	nodeConnectionsMax = 1000
	handshakeTimeout   = 5 * time.Second

	// One in protectedShare of the allowed connections is reserved for Config.ProtectedListener
	// and for nodes.
	protectedShare = 4

	// 1/smallChunksShare of the memory budget is reserved for small chunks. Large chunks and large
	// responses cannot use it up.
	smallChunksShare = 4

	// Blocked responses that each hold less than a small chunk may together keep
	// 1/smallResponsesShare of the memory budget, even while other connections wait for memory.
	smallResponsesShare = 4

	// stallTimeout closes a connection on which a partial request or response makes no progress. A
	// client may take Config.IdleMax to read a response, if that is longer.
	//
	// While other connections wait for memory, a request must fill 1/pressureProgress of its chunk
	// in every pressureStallTimeout, which is 14 KB/s for a batch of 1 MiB. Responses must be read
	// at the same rate if they hold at least a small chunk or, once smallResponsesShare is
	// exceeded, at least stashBytesMax.
	stallTimeout         = 30 * time.Second
	pressureStallTimeout = 5 * time.Second
	pressureProgress     = 16
	sweepInterval        = time.Second

	// drainTimeout is how long Stop waits for requests and responses in progress. Orchestrators
	// kill a broker that takes too long to stop, and its logs must be closed before that.
	drainTimeout = 5 * time.Second
)
