package controller

import "github.com/twmb/franz-go/pkg/kerr"

const (
	topicNameBytesMax = 249
	// metadataTopic cannot be made by a client: it is the controller's own log.
	metadataTopic = "__cluster_metadata"
	// offsetsTopic has a group in the partition that its name and their number say.
	offsetsTopic = "__consumer_offsets"
	// transactionsTopic maps transactional ids to its partitions in the same way.
	transactionsTopic = "__transaction_state"
	// shareTopic maps share partitions to its partitions in the same way.
	shareTopic = "__share_group_state"
)

// CheckTopicName refuses what cannot name a topic, for it also names a directory.
func CheckTopicName(name string) *Refusal {
	switch {
	case name == "":
		return refuse(kerr.InvalidTopicException, "a topic name must not be empty")
	case name == "." || name == "..":
		return refuse(kerr.InvalidTopicException, "%q is not a valid topic name", name)
	case len(name) > topicNameBytesMax:
		return refuse(kerr.InvalidTopicException, "a topic name of %d characters is too long, at most %d are allowed", len(name), topicNameBytesMax)
	}
	for i := range len(name) {
		if !isTopicNameByte(name[i]) {
			return refuse(kerr.InvalidTopicException, "topic name %q has characters other than ASCII letters, digits, '.', '_' and '-'", name)
		}
	}
	return nil
}

func isTopicNameByte(b byte) bool {
	return 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' || '0' <= b && b <= '9' || b == '.' || b == '_' || b == '-'
}
