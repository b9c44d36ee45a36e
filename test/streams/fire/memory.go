//go:build linux

package main

import (
	"context"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/nodes"
)

const blobBytes = 1 << 10

// The application keeps the XOR of each key's random blobs, and emits its checksum. So a right
// checksum proves that the key's state was read back.
var (
	blobs     = streams.NewTopic("blobs", streams.Decimal, streams.Bytes)
	checksums = streams.NewTopic("checksums", streams.Decimal, streams.Decimal)
)

func xor(total, blob []byte) []byte {
	result := make([]byte, len(blob))
	subtle.XORBytes(result, total, blob)
	return result
}

func checksum(blob []byte) int64 { return int64(crc32.ChecksumIEEE(blob)) }

func blobsTopology(b *streams.Builder) {
	streams.MapValues(streams.From(b, blobs).Reduce("xor", xor).Stream(), checksum).To(checksums)
}

// runBlobs is the application under test. It leaves its peak RSS in a file beside its state.
func runBlobs(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("memory-instance", flag.ExitOnError)
	broker := flags.String("broker", "", "the broker's address")
	dir := flags.String("state", "", "the state directory")
	budget := flags.Int64("budget", 0, "the memory budget in bytes")
	_ = flags.Parse(args) // exits on an error
	if err := runApp(ctx, "memory", blobsTopology, *broker, *dir, streams.ExactlyOnce(), streams.MemoryBudget(*budget)); err != nil {
		return err
	}
	peak, err := nodes.PeakRSS()
	if err != nil {
		return err
	}
	return os.WriteFile(*dir+".rss", strconv.AppendInt(nil, peak, 10), 0o644)
}

// memoryTest is one run of "fire memory".
type memoryTest struct {
	broker, dir string
	budget      int64
	client      *kgo.Client // writes blobs and reads checksums
	visits      []uint64    // the number of blobs of each key
	// pending has the checksum that each key must still reach.
	pending map[int64]int64
}

func runMemory(ctx context.Context, args []string) (err error) {
	t := &memoryTest{pending: map[int64]int64{}}
	flags := flag.NewFlagSet("memory", flag.ExitOnError)
	flags.StringVar(&t.broker, "broker", "", "the address of an empty broker")
	flags.StringVar(&t.dir, "dir", "", "the directory for state and logs")
	mib := flags.Int64("budget", 128, "the memory budget in MiB")
	_ = flags.Parse(args) // exits on an error
	t.budget = *mib << 20
	t.visits = make([]uint64, 10*t.budget/blobBytes)
	if err := errors.Join(os.Unsetenv("GOGC"), os.Unsetenv("GOMEMLIMIT")); err != nil {
		return err
	}
	if t.client, err = committedReader([]string{t.broker}, checksums.Name()); err != nil {
		return err
	}
	defer t.client.Close()
	created, err := kadm.NewClient(t.client).CreateTopics(ctx, partitions, 1, nil, blobs.Name(), checksums.Name())
	if err := errors.Join(err, created.Error()); err != nil {
		return fmt.Errorf("create topics: %w", err)
	}
	keys := len(t.visits)
	if err := errors.Join(t.visit(ctx, keys), t.visit(ctx, keys/4)); err != nil {
		return err
	}
	// A process that is too large does not stop the test, so that both figures are reported.
	processErr := t.runInstance(ctx, 1, "processing")
	if len(t.pending) > 0 {
		return processErr
	}
	if err := t.visit(ctx, keys/10); err != nil {
		return err
	}
	return errors.Join(processErr, t.runInstance(ctx, 2, "restoring"))
}

// visit writes another blob for each of n random keys.
func (t *memoryTest) visit(ctx context.Context, n int) error {
	sent := kgo.AbortingFirstErrPromise(t.client)
	for _, key := range rand.New(rand.NewPCG(uint64(n), 0)).Perm(len(t.visits))[:n] {
		var blob []byte
		state := make([]byte, blobBytes)
		t.visits[key]++
		for visit := range t.visits[key] {
			blob = randomBlob(uint64(key), visit)
			subtle.XORBytes(state, state, blob)
		}
		t.pending[int64(key)] = checksum(state)
		t.client.Produce(ctx, &kgo.Record{Topic: blobs.Name(), Key: []byte(strconv.Itoa(key)), Value: blob}, sent.Promise())
	}
	return sent.Err()
}

func randomBlob(key, visit uint64) []byte {
	random := rand.NewPCG(key, visit)
	blob := make([]byte, 0, blobBytes)
	for len(blob) < blobBytes {
		blob = binary.LittleEndian.AppendUint64(blob, random.Uint64())
	}
	return blob
}

// runInstance runs an instance with an empty state directory until it has processed the input.
func (t *memoryTest) runInstance(ctx context.Context, id int, phase string) error {
	start := time.Now()
	n := newInstance(id, t.dir, "memory-instance", "-broker", t.broker, "-budget", fmt.Sprint(t.budget))
	if err := n.Start(); err != nil {
		return err
	}
	defer n.Kill()
	if err := errors.Join(t.awaitChecksums(ctx, n), n.Stop()); err != nil {
		return fmt.Errorf("%s: %w; see %s", phase, err, n.Log)
	}
	text, err := os.ReadFile(n.Data + ".rss")
	if err != nil {
		return err
	}
	peak, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		return err
	}
	logf("%s %d MiB of state with a budget of %d MiB took %.0f s; the peak RSS was %d MiB",
		phase, len(t.visits)*blobBytes>>20, t.budget>>20, time.Since(start).Seconds(), peak>>20)
	if peak > t.budget {
		return fmt.Errorf("%s: the process grew past the budget", phase)
	}
	return nil
}

func (t *memoryTest) awaitChecksums(ctx context.Context, n *nodes.Node) error {
	// A restore emits nothing until it is complete.
	const maxSilence = 10 * time.Minute
	for last := time.Now(); len(t.pending) > 0; {
		if ctx.Err() != nil || n.Ended() || time.Since(last) > maxSilence {
			return fmt.Errorf("%d keys do not have the right checksum", len(t.pending))
		}
		poll, cancel := context.WithTimeout(ctx, time.Second)
		fetches := t.client.PollFetches(poll)
		cancel()
		for r := range fetches.RecordsAll() {
			if r.Attrs.IsControl() {
				continue
			}
			var key, sum int64
			if _, err := fmt.Sscan(string(r.Key)+" "+string(r.Value), &key, &sum); err != nil {
				return err
			}
			if last = time.Now(); t.pending[key] == sum {
				delete(t.pending, key)
			}
		}
	}
	return nil
}
