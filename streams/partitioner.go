package streams

import (
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"slices"

	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// Partitioner says on which partition of a topic a key is. Records without a key are spread over
// all partitions. The zero value is [Murmur2].
type Partitioner struct {
	partitioner *task.Partitioner
	err         error // why it cannot be used
}

// The names of the built-in partitioners are stored with an application's state, so they never change.
var (
	crc32Partitioner = &task.Partitioner{Name: "crc32", Func: crc32Partition}
	fnv1aPartitioner = &task.Partitioner{Name: "fnv1a", Func: fnv1aPartition}
)

// Murmur2 places keys as Java's producer and franz-go do, and librdkafka with the partitioner
// murmur2_random. It is the default.
func Murmur2() Partitioner { return Partitioner{} }

// CRC32 places keys as librdkafka does by default (consistent_random), and so kcat and Confluent's
// clients for Python, Go and .NET. The empty key, which they place at random, is on partition 0.
func CRC32() Partitioner { return Partitioner{partitioner: crc32Partitioner} }

// FNV1a places keys as Sarama does by default, and librdkafka with the partitioner fnv1a_random.
func FNV1a() Partitioner { return Partitioner{partitioner: fnv1aPartitioner} }

func crc32Partition(key []byte, partitions int32) int32 {
	return int32(crc32.ChecksumIEEE(key) % uint32(partitions))
}

func fnv1aPartition(key []byte, partitions int32) int32 {
	hash := fnv.New32a()
	hash.Write(key)
	signed := int64(int32(hash.Sum32()))
	return int32(max(signed, -signed) % int64(partitions))
}

// NewPartitioner returns a partitioner of your own. fn gets the bytes of a key (of a windowed key,
// those of the inner key), which it must neither change nor keep, and returns a partition from 0 to
// partitions-1. Any other result fails the record.
//
// The name stands for the placement: partitioners with the same name are taken to agree, also from
// one deployment to the next. Change it when fn changes its results.
func NewPartitioner(name string, fn func(key []byte, partitions int32) int32) Partitioner {
	p := Partitioner{partitioner: &task.Partitioner{Name: name, Func: fn}, err: topology.CheckName(name)}
	switch {
	case fn == nil:
		p.err = fmt.Errorf("%q has no function", name)
	case slices.Contains([]string{task.DefaultPartitioner, crc32Partitioner.Name, fnv1aPartitioner.Name}, name):
		p.err = fmt.Errorf("%q is the name of a built-in one; choose another", name)
	}
	return p
}

// WithPartitioner returns a topic whose keys are placed by p.
//
// [Stream.To] writes by it. For a topic that is read, it says how its producers place keys: queries
// look for keys there, and the streams and tables that are repartitioned to be joined with it are
// placed alike. Topics with different partitioners can be joined only after a [Stream.Repartition].
//
//go:noinline
func (t Topic[K, V]) WithPartitioner(p Partitioner) Topic[K, V] {
	t.options = t.options.clone()
	t.options.partitioner = p
	return t
}

// Partition returns the partition that key is on if the topic has that many partitions.
func (t Topic[K, V]) Partition(key K, partitions int32) (int32, error) {
	return specOf(t).partition(partitions, func() ([]byte, error) { return t.key.Encode([]byte{}, key) })
}

func (t topicSpec) partition(partitions int32, encodeKey func() ([]byte, error)) (int32, error) {
	if err := t.checkFormat(); err != nil {
		return 0, err
	}
	if partitions < 1 {
		return 0, fmt.Errorf("topic %q cannot have %d partitions", t.name, partitions)
	}
	encoded, err := encodeKey()
	if err != nil {
		return 0, fmt.Errorf("encoding the key: %w", err)
	}
	return t.partitioner.partitioner.Place(task.PartitionKeyOf(t.key)(encoded), partitions)
}
