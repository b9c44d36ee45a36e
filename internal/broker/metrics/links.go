package metrics

import (
	"math"
	"time"

	"github.com/moldau/moldau/internal/broker/link"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

var (
	ofLinks = &section{title: "Links", intro: "The first five are from every broker, for the read-only partitions that it leads. The others are from the active broker with the lowest id, " +
		"which also reports the partitions without a leader. An unknown lag or age is `+Inf`, so that no sum or maximum hides it. `kind` is `groups`, `acls` or `schemas`."}

	linkLagRecords = ofLinks.gauge("link_lag_records", "Offsets that the source has and the copy lacks. Unknown while a partition is failing or halted.", "link", "topic")
	linkLagSeconds = ofLinks.gauge("link_lag_seconds", "The time since the copy last had all that the source had. It grows while the source is unreachable, and is unknown until a new leader has reached it.", "link", "topic").
			keepLargest()
	linkFailing = ofLinks.gauge("link_failing_partitions", "Partitions that cannot be copied now, and are retried.", "link", "topic")
	linkHalted  = ofLinks.gauge("link_halted_partitions", "Partitions that are not copied because they are paused or stopped, or a command is changing them.", "link", "topic")
	linkBytes   = ofLinks.counter("link_copied_bytes_total", "Bytes of record batches that were copied from the source.", "link")

	linkPaused = ofLinks.gauge("link_paused", "1 if the whole link is paused, else 0.", "link")
	linkTopics = ofLinks.gauge("link_topics", "Topics that are copying, paused, stopped, promoting, failing-over, reversing, promoted or failed-over, "+
		"or failing because their partitions or configs do not follow.", "link", "state")
	linkSkipped   = ofLinks.gauge("link_skipped_topics", "Topics that the link selects but does not copy, except those whose records come from this cluster.", "link")
	linkReachable = ofLinks.gauge("link_source_reachable", "1 if the last attempt to read the source's topics succeeded, else 0. Only for an active link.", "link")
	linkSyncAge   = ofLinks.gauge("link_sync_age_seconds", "The time since groups, ACLs or schemas were last brought up to date. Only for an active link.", "link", "kind")
	linkSyncHeld  = ofLinks.gauge("link_sync_held", "Groups, ACLs or subjects that do not follow although they should. A group that has moved here does not count.", "link", "kind")
	linkStrays    = ofLinks.gauge("link_stray_offsets", "Offsets that the source has beyond the copy of a promoted or failed-over topic. Absent until the source has been read.", "link", "topic")
)

// collectLinks adds the links. Their names are valid labels.
func collectLinks(s *samples, links []link.Stats, seriesMax int) {
	var copies, strays []row
	for _, l := range links {
		s.add(linkBytes, float64(l.CopiedBytes), l.Name)
		for _, c := range l.Copies {
			copies = append(copies, row{labels: []string{l.Name, c.Topic}, values: []float64{
				orInfinite(c.LagRecords), orInfinite(c.LagMs) / 1000, float64(c.Failing), float64(c.Halted),
			}})
		}
		if l.Coordinated == nil {
			continue
		}
		collectCoordinatedLink(s, l.Name, l.Coordinated)
		for topic, offsets := range l.Coordinated.Strays {
			strays = append(strays, row{labels: []string{l.Name, topic}, values: []float64{float64(offsets)}})
		}
	}
	s.addRows(copies, seriesMax, linkLagRecords, linkLagSeconds, linkFailing, linkHalted)
	s.addRows(strays, seriesMax, linkStrays)
}

func collectCoordinatedLink(s *samples, name string, c *link.CoordinatorStats) {
	s.add(linkPaused, oneIf(c.Paused), name)
	s.add(linkSkipped, float64(c.Skipped), name)
	for state, count := range c.Topics {
		s.add(linkTopics, float64(count), name, string(state))
	}
	if c.Reachable != nil {
		s.add(linkReachable, oneIf(*c.Reachable), name)
	}
	for kind, f := range c.Following {
		age := math.Inf(1)
		if !f.Time.IsZero() {
			age = time.Since(f.Time).Seconds()
		}
		s.add(linkSyncAge, age, name, kind)
		s.add(linkSyncHeld, countUnexpected(f.Held), name, kind)
	}
}

func countUnexpected(held []linkapi.Held) (count float64) {
	for _, h := range held {
		count += oneIf(!h.Expected)
	}
	return count
}

// orInfinite takes a number that is negative if it is unknown.
func orInfinite(n int64) float64 {
	if n < 0 {
		return math.Inf(1)
	}
	return float64(n)
}
