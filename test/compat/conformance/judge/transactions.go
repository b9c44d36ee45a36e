package main

import (
	"bufio"
	"fmt"
	"io"
	"slices"
)

// The verb transact writes three transactions of this size, spread over the partitions.
const (
	transactionRecords    = 30
	transactionPartitions = 3
)

// judgeTransactions checks the lines "record PARTITION OFFSET VALUE" that a consumer printed for
// the topic of the verb transact. Each partition must hold the committed records in order, and
// the aborted ones between them if and only if the consumer read uncommitted records.
func judgeTransactions(in io.Reader, uncommitted bool) error {
	prefixes := []string{"first", "last"}
	if uncommitted {
		prefixes = []string{"first", "aborted", "last"}
	}
	got, err := valuesByPartition(in)
	if err != nil {
		return err
	}
	for p := range transactionPartitions {
		var want []string
		for _, prefix := range prefixes {
			for i := p; i < transactionRecords; i += transactionPartitions {
				want = append(want, fmt.Sprintf("%s-%d", prefix, i))
			}
		}
		if !slices.Equal(got[p], want) {
			return fmt.Errorf("partition %d:\nread %v\nwant %v", p, got[p], want)
		}
	}
	return nil
}

// valuesByPartition parses the lines of a consumer. Offsets must increase, but may have gaps.
func valuesByPartition(in io.Reader) (values [transactionPartitions][]string, err error) {
	var next [transactionPartitions]int64
	lines := bufio.NewScanner(in)
	for lines.Scan() {
		var p uint
		var offset int64
		var value string
		if _, err := fmt.Sscanf(lines.Text(), "record %d %d %s", &p, &offset, &value); err != nil {
			return values, fmt.Errorf("line %q: %w", lines.Text(), err)
		}
		if p >= transactionPartitions {
			return values, fmt.Errorf("line %q: no such partition", lines.Text())
		}
		if offset < next[p] {
			return values, fmt.Errorf("partition %d: offset %d follows %d", p, offset, next[p]-1)
		}
		next[p] = offset + 1
		values[p] = append(values[p], value)
	}
	return values, lines.Err()
}
