package bucketclaim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/base/prose"
)

// A Stray is a partition that has records in the bucket, although the metadata does not say that it is
// tiered.
type Stray struct {
	Range
	TopicID string `json:"topic_id"`
	// Exists is set if the cluster has the partition, under the same topic id.
	Exists bool `json:"exists"`
	// Prefixes hold all its objects.
	Prefixes []string `json:"prefixes"`
}

// StrayAdvice returns the way out for the first stray that exists, and for the first that does not.
func StrayAdvice(url string, strays []Stray) string {
	var advice []string
	if i := slices.IndexFunc(strays, func(s Stray) bool { return s.Exists }); i >= 0 {
		advice = append(advice, fmt.Sprintf("get the records of a topic that exists back, as with moldau config set topic %s remote.storage.enable=true", strays[i].Topic))
	}
	if i := slices.IndexFunc(strays, func(s Stray) bool { return !s.Exists }); i >= 0 {
		s := strays[i]
		advice = append(advice, fmt.Sprintf("save the records of a partition that does not exist and remove its objects, "+
			"as for %s-%d with moldau debug bucket cat --url %s -- %s:%d and by deleting %s in the bucket",
			s.Topic, s.Partition, prose.ShellWord(url), s.TopicID, s.Partition, strings.Join(s.Prefixes, " and ")))
	}
	return strings.Join(advice, "; ")
}
