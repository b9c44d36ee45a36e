package restore

import (
	"fmt"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// topicNotes has the ways in which a restored topic can differ from the point. Each text gets the names.
var topicNotes = []struct {
	applies func(*topic) bool
	text    string
}{
	{func(t *topic) bool { return t.as.becomesTiered },
		"These topics become tiered, so that they are served at once, and keep their retention on disk: %s. With --download they stay as they were."},
	{func(t *topic) bool { return t.as.stopsTiering },
		"These topics are encrypted in the backup, so they are downloaded and no longer tiered: %s."},
	{func(t *topic) bool { return t.Link != "" },
		"These topics were linked, and come back writable and without their link, as after a failover; a transaction may be whole in only some partitions: %s."},
	{func(t *topic) bool { return t.uploaded },
		"These tiered topics were not backed up, and get what was last uploaded, which is not consistent with the other topics: %s."},
	{func(t *topic) bool { return t.Omitted == bucket.OptedOut && !t.uploaded },
		"These topics have backup.enable=false, and come back empty: %s."},
	{func(t *topic) bool { return t.Omitted == bucket.NoKey && !t.uploaded },
		"These topics hold secrets, and come back empty without a key: %s."},
	{func(t *topic) bool { return t.Omitted == purged },
		"These topics were purged later, and come back empty: %s."},
	{func(t *topic) bool { return t.Omitted == excluded },
		"These topics are excluded, and come back empty and without the offsets of groups: %s."},
}

// report describes the topics, which have been configured.
func (r *reading) report() backupapi.Restore {
	report := backupapi.Restore{Point: describePoint(r.point.PointID), Topics: []backupapi.RestoredTopic{}}
	for _, t := range r.topics {
		report.Topics = append(report.Topics, t.describe())
		if t.as.tieringRefused != nil {
			report.Notes = append(report.Notes, fmt.Sprintf("Topic %s is downloaded, because it cannot be tiered: %v.", t.as.name, t.as.tieringRefused))
		}
	}
	for _, note := range topicNotes {
		var names []string
		for _, t := range r.topics {
			if note.applies(t) {
				names = append(names, t.as.name)
			}
		}
		if len(names) > 0 {
			report.Notes = append(report.Notes, fmt.Sprintf(note.text, prose.FirstNames(names)))
		}
	}
	return report
}
