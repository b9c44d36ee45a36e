package linkapi

import "time"

// Checked is what a link would copy, and what it would not.
type Checked struct {
	SourceCluster string `json:"source_cluster"`
	Topics        int    `json:"topics"`
	Partitions    int    `json:"partitions"`
	// Bytes is what remains to be copied, BytesPerSecond the expected rate, and EstimateMs the expected time.
	// Each is -1 if unknown.
	Bytes          int64     `json:"bytes"`
	BytesPerSecond int64     `json:"bytes_per_second"`
	EstimateMs     int64     `json:"estimate_ms"`
	Findings       []Finding `json:"findings,omitempty"`
}

// Finding is something that will not carry over.
type Finding struct {
	// Blocks is set if something that the link selects cannot be copied. Otherwise it is a warning.
	Blocks bool `json:"blocks"`
	// Topic is the name here, if the finding is about one topic.
	Topic string `json:"topic,omitempty"`
	Text  string `json:"text"` // what, and what to do
}

// Verification is the result of comparing both sides.
type Verification struct {
	Topics []VerifiedTopic `json:"topics"`
	// Differences are those of groups, ACLs and schemas.
	Differences []string `json:"differences,omitempty"`
}

// VerifiedTopic is the result of comparing one topic.
type VerifiedTopic struct {
	Name    string `json:"name"`
	Records int64  `json:"records"` // that both sides have, and that are equal
	Bytes   int64  `json:"bytes"`
	// Compacted counts the records that only one side has, because compaction has removed them from the other.
	Compacted int64 `json:"compacted"`
	// Behind counts the offsets that are not copied yet.
	Behind int64 `json:"behind"`
	// Differences is empty if the sides agree. It has at most a few for each partition.
	Differences []string `json:"differences,omitempty"`
}

// EndedTopic is a topic that was promoted or failed over, or would be.
type EndedTopic struct {
	Name string `json:"name"`
	// Problem is why it is not writable.
	Problem    string           `json:"problem,omitempty"`
	Partitions []EndedPartition `json:"partitions,omitempty"`
}

// EndedPartition says where the copy of a partition ends. Whatever the source has from End on is missing here.
type EndedPartition struct {
	Partition int32 `json:"partition"`
	End       int64 `json:"end"`
	// SourceEnd is the source's end offset at the time Contact. It is -1 if there has been no contact.
	SourceEnd int64     `json:"source_end"`
	Contact   time.Time `json:"contact,omitzero"`
	// Aborted counts the transactions that were open, the first of them from StableEnd on. The source may
	// have committed them.
	Aborted   int32 `json:"aborted"`
	StableEnd int64 `json:"stable_end"`
}

// ReversedTopic is a topic that follows the cluster that had copied it, or would.
type ReversedTopic struct {
	Name string `json:"name"`
	// Problem is why it does not follow.
	Problem string `json:"problem,omitempty"`
	// SavedTopic has the Saved committed records that the other side lacks. It is empty if there are none.
	SavedTopic string              `json:"saved_topic,omitempty"`
	Saved      int64               `json:"saved"`
	Partitions []ReversedPartition `json:"partitions,omitempty"`
}

// ReversedPartition says where the logs diverge. The offsets from Diverges up to End are cut.
type ReversedPartition struct {
	Partition int32 `json:"partition"`
	Diverges  int64 `json:"diverges"`
	End       int64 `json:"end"`
	Saved     int64 `json:"saved"`
}
