package server

import "time"

// What one connection may take. The bound over all of them is Config.MemoryBytes.
const (
	// unpipelinedMin is how many requests in a row have to be alone for the next to be taken for it: a client
	// that keeps many in flight has one by itself now and then.
	unpipelinedMin = 2

	// waitingRequestsMax and unsentBytesMax stop the reader: so many requests wait
	// for their answers, so many bytes of answers wait for the peer.
	waitingRequestsMax = 64
	unsentBytesMax     = 8 << 20
	// checksumBytesMin is from which size on a Produce request is summed up while it comes. A smaller one is in the
	// processor's cache still when it is served.
	checksumBytesMin = 128 << 10
	// flushBytes is how much is gathered before it is sent although further requests are buffered.
	flushBytes = 64 << 10
	// aheadBytesMax is how much is read at most before an answer is sent that is ready.
	aheadBytesMax = 256 << 10
	// readAheadBytesMax is how much is read beyond a frame that is in a larger chunk than those of the first class.
	readAheadBytesMax = 64 << 10
	// mergeBytesMax is the largest answer that is copied behind the one before it;
	// larger ones are sent from where they were encoded.
	mergeBytesMax = 16 << 10
	// pagesBytesMin is where sending pages of a file begins to be cheaper than reading a slice and
	// sending it together with what surrounds it.
	pagesBytesMin = 16 << 10
	// stashBytesMax is the largest beginning of a frame that is moved out of a chunk
	// while its rest is awaited.
	stashBytesMax = 4 << 10

	// nodeMemoryBytes is what MemoryBytes is to clients: they cannot keep nodes waiting, nor nodes them.
	nodeMemoryBytes = 64 << 20
	// nodeConnectionsMax bounds the connections to listeners that are for nodes alone, those included on which no hello
	// has come yet. handshakeTimeout is what the first frame and the rest of a handshake may take.
	nodeConnectionsMax = 1000
	handshakeTimeout   = 5 * time.Second

	// protectedShare is the part of ConnectionFilesMax, a quarter, that is left to Config.ProtectedListener and to nodes.
	protectedShare = 4

	// smallChunksShare is the part of MemoryBytes, a quarter, that larger chunks and answers leave to chunks of the first class.
	smallChunksShare = 4

	// smallResponsesShare is the part of MemoryBytes, a quarter, that answers may keep together which are each smaller than a
	// chunk of the first class, whoever waits.
	smallResponsesShare = 4

	// stallTimeout closes a connection on which a begun frame makes no progress, or an answer; that of a client has Config.IdleMax for it, where that is
	// longer. While others wait for memory, a frame has to fill pressureProgress, a sixteenth, of the chunk that it holds within pressureStallTimeout: 14 KB/s for a batch of 1 MiB. The peer has to take answers as fast that hold
	// what a waiter needs, a chunk of the first class; beyond smallResponsesShare, those too that hold stashBytesMax.
	stallTimeout         = 30 * time.Second
	pressureStallTimeout = 5 * time.Second
	pressureProgress     = 16
	sweepInterval        = time.Second

	// drainTimeout is what requests and answers may take that are in progress when the server stops. Who stops a broker, as orchestrators do, has it
	// killed after a while, and its logs are to be closed by then.
	drainTimeout = 5 * time.Second
)
