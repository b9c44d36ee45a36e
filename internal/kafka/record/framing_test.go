package record

import (
	"bytes"
	"encoding/binary"
	"runtime"
	"slices"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Produce accepts a frame if Java's consumers can read it. Once stored, every one can be read.
func TestFramesAsJavaReadsThem(t *testing.T) {
	plain := build(t, None, 3)
	all := plain.payload()
	first, second := all[:len(all)/2], all[len(all)/2:]
	lz4 := func(flags byte, parts ...[]byte) []byte {
		header := binary.LittleEndian.AppendUint32(nil, lz4Magic)
		header = append(header, lz4Version|lz4Independent|flags, lz4BlockCodeMin<<4)
		return append(append(header, byte(xxh32(header[4:])>>8)), slices.Concat(parts...)...)
	}
	stored := func(p []byte) []byte {
		return append(binary.LittleEndian.AppendUint32(nil, lz4RawBlock|uint32(len(p))), p...)
	}
	end, sum := make([]byte, 4), binary.LittleEndian.AppendUint32(nil, xxh32(all))
	xerial := func(version byte, p []byte) []byte {
		block := s2.EncodeSnappy(nil, p)
		header := slices.Concat(xerialMagic, []byte{0, 0, 0, version, 0, 0, 0, 1})
		return append(binary.BigEndian.AppendUint32(header, uint32(len(block))), block...)
	}
	for _, tc := range []struct {
		name     string
		codec    Codec
		payload  []byte
		accepted bool
	}{
		{"empty block as the end", LZ4, lz4(0, stored(all), stored(nil)), true},
		{"empty block as the end, with a checksum", LZ4, lz4(lz4ContentSum, stored(all), stored(nil), sum), true},
		{"empty block before the end", LZ4, lz4(0, stored(all), stored(nil), end), true},
		{"empty block in the middle", LZ4, lz4(0, stored(first), stored(nil), stored(second), end), false},
		{"content checksum", LZ4, lz4(lz4ContentSum, stored(all), end, sum), true},
		{"content checksum missing", LZ4, lz4(lz4ContentSum, stored(all), end), false},
		{"content checksum truncated", LZ4, lz4(lz4ContentSum, stored(all), end, sum[:3]), false},
		{"two xerial streams", Snappy, slices.Concat(xerial(1, first), xerial(1, second)), true},
		{"xerial version 0", Snappy, xerial(0, all), false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			_, err := Validate(withPayload(plain, tc.codec, tc.payload), openLimits())
			if tc.accepted != (err == nil) || err != nil && err.Code != kerr.InvalidRecord {
				t.Errorf("Validate: %v, want accepted = %v", err, tc.accepted)
			}
			if got, _, err := inflateAll(t, tc.codec, tc.payload); err != nil || !bytes.Equal(got, all) {
				t.Errorf("read %d of %d bytes: %v", len(got), len(all), err)
			}
		})
	}
}

// peakBudget records what is charged to it.
type peakBudget struct{ used, peak int }

func (b *peakBudget) Charge(n int)    { b.used += n; b.peak = max(b.peak, b.used) }
func (b *peakBudget) Discharge(n int) { b.used -= n }

// zstdWithWindow compresses src without its size, and declares a window of 1<<windowLog bytes.
func zstdWithWindow(t *testing.T, src []byte, windowLog byte) []byte {
	t.Helper()
	var buf bytes.Buffer
	z, err := zstd.NewWriter(&buf, zstd.WithEncoderConcurrency(1))
	if err == nil {
		_, err = z.Write(src)
	}
	if err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	frame := buf.Bytes()
	frame[zstdDescriptorAt] = (windowLog - zstdWindowLogMin) << 3
	return frame
}

func TestZstdWindowFitsTheContentAndIsCharged(t *testing.T) {
	skipUnderRace(t)
	plain := mustBuild(t, NewBuilder().Append(1, nil, bytes.Repeat(text(1000), 900)), None)
	records := plain.payload()
	skippable := []byte{0x50, 0x2a, 0x4d, 0x18, 2, 0, 0, 0, 'h', 'i'}
	for _, tc := range []struct {
		name     string
		payload  []byte
		window   int
		accepted bool
	}{
		{"level 22", zstdWithWindow(t, records, 27), 1 << 20, true},
		{"several frames", slices.Concat(zstdWithWindow(t, records[:500_000], 27), skippable, zstdWithWindow(t, records[500_000:], 27)), 512 << 10, true},
		{"more than Java grants", zstdWithWindow(t, records, 28), zstdWideWindowBytes, false},
		{"truncated", zstdWithWindow(t, records, 27)[:100], 0, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			b, budget, lim := withPayload(plain, Zstd, tc.payload), new(peakBudget), openLimits()
			lim.Budget = budget
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := Validate(b, lim)
			runtime.ReadMemStats(&after)
			if tc.accepted != (err == nil) || !bytes.Equal(b.payload(), tc.payload) {
				t.Fatalf("Validate: %v, want accepted = %v and the payload unchanged", err, tc.accepted)
			}
			if got := after.TotalAlloc - before.TotalAlloc; got > 8<<20 {
				t.Errorf("allocated %d bytes for %d bytes of records", got, len(records))
			}
			if budget.peak != tc.window || budget.used != 0 {
				t.Errorf("charged %d bytes, want %d; %d are left", budget.peak, tc.window, budget.used)
			}
		})
	}
}
