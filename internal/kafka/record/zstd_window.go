package record

import (
	"errors"
	"math/bits"
	"slices"

	"github.com/klauspost/compress/zstd"
)

// A streaming decoder allocates the window that a frame declares, and producers at the highest
// levels declare 128 MiB for any batch. No match reaches back beyond the start of its frame, so a
// window as large as the content decodes the same bytes. The block headers bound that size.
// RFC 8878, section 3.1.1.
const (
	zstdBlockBytesMax    = 128 << 10
	zstdBlockHeaderBytes = 3
	zstdChecksumBytes    = 4
	zstdDescriptorAt     = 5  // of the window, behind the magic number and the frame's flags
	zstdWindowLogMin     = 10 // what exponent 0 of the descriptor means

	zstdBlockRaw = 0
	zstdBlockRLE = 1
)

var errZstdFrame = errors.New("truncated or inconsistent frame")

// zstdFrameInfo is what the headers of one frame say.
type zstdFrameInfo struct {
	sizeBytes   int
	windowBytes uint64 // that decoding needs
	oversized   bool   // it declares a larger window; windowBytes is then a power of two
}

// scanZstdFrame reads the headers of the frame at the start of p.
func scanZstdFrame(p []byte) (f zstdFrameInfo, err error) {
	var h zstd.Header
	if err := h.Decode(p); err != nil {
		return f, err
	}
	size, content := uint64(h.HeaderSize)+uint64(h.SkippableSize), uint64(0)
	for last := h.Skippable; !last; {
		if size+zstdBlockHeaderBytes > uint64(len(p)) {
			return f, errZstdFrame
		}
		header := uint64(p[size]) | uint64(p[size+1])<<8 | uint64(p[size+2])<<16
		stored, decoded := header>>3, uint64(zstdBlockBytesMax)
		switch header >> 1 & 3 {
		case zstdBlockRaw:
			decoded = stored
		case zstdBlockRLE:
			stored, decoded = 1, stored
		}
		last, size, content = header&1 != 0, size+zstdBlockHeaderBytes+stored, content+decoded
	}
	if h.HasCheckSum {
		size += zstdChecksumBytes
	}
	if size > uint64(len(p)) || h.FrameContentSize > content {
		return f, errZstdFrame
	}
	f = zstdFrameInfo{sizeBytes: int(size), windowBytes: h.WindowSize}
	enough := uint64(1) << bits.Len64(max(content, zstdBlockBytesMax)-1)
	if h.SingleSegment {
		f.windowBytes = h.FrameContentSize
	} else if enough < h.WindowSize && h.WindowSize <= zstdWideWindowBytes { // a larger one stays invalid
		f.windowBytes, f.oversized = enough, true
	}
	return f, nil
}

// zstdWindowNeeded returns the largest window that decoding payload allocates.
func zstdWindowNeeded(payload []byte) int {
	var window uint64
	for len(payload) > 0 {
		f, err := scanZstdFrame(payload)
		if err != nil {
			return 0 // shrinkZstdWindows rejects it
		}
		window, payload = max(window, f.windowBytes), payload[f.sizeBytes:]
	}
	return int(min(window, zstdWideWindowBytes))
}

// shrinkZstdWindows returns payload, or a copy whose frames declare only the window that they need.
func shrinkZstdWindows(payload []byte) ([]byte, error) {
	copied := false
	for at := 0; at < len(payload); {
		f, err := scanZstdFrame(payload[at:])
		if err != nil {
			return nil, err
		}
		if f.oversized {
			if !copied {
				payload, copied = slices.Clone(payload), true
			}
			payload[at+zstdDescriptorAt] = byte(bits.TrailingZeros64(f.windowBytes)-zstdWindowLogMin) << 3
		}
		at += f.sizeBytes
	}
	return payload, nil
}
