package linkcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/kafka/linkapi"
)

func TestTextOfTheSourceStaysText(t *testing.T) {
	const forged = "\x1b[2J\nState: fine"
	held := &linkapi.Following{Problem: forged, Held: []linkapi.Held{{Name: forged, Cause: forged}}}
	var out strings.Builder
	printStatus(&out, &linkapi.Status{
		SourceCluster: forged,
		Problem:       forged,
		Topics:        []linkapi.TopicStatus{{Name: "t", Problem: forged, Notes: []string{forged}}},
		Skipped:       []linkapi.SkippedTopic{{SourceName: forged, Cause: forged}},
		Groups:        held,
		ACLs:          held,
	})
	printChecked(&out, &linkapi.Checked{SourceCluster: forged, Findings: []linkapi.Finding{{Text: forged}}})
	printVerification(&out, verifyResult{Verification: &linkapi.Verification{Differences: []string{forged}}})
	if text := out.String(); strings.Contains(text, "\x1b") || strings.Contains(text, "\nState: fine") || !strings.Contains(text, `\x1b[2J`) {
		t.Errorf("%q", text)
	}
}

func TestFailoverOfManyPartitionsShowsTheLossesFirst(t *testing.T) {
	topic := linkapi.EndedTopic{Name: "t"}
	for i := range int32(1000) {
		topic.Partitions = append(topic.Partitions, linkapi.EndedPartition{Partition: i, End: 10, SourceEnd: 10, Contact: time.Unix(60, 0)})
	}
	topic.Partitions[900].SourceEnd = 17
	topic.Partitions[800].Aborted = 2
	topic.Partitions[800].StableEnd = 4
	topic.Partitions[700].SourceEnd = -1
	var out strings.Builder
	new(change).printFailover(&out, &linkapi.Outcome{Ended: []linkapi.EndedTopic{topic, {Name: "u", Problem: "it has no leader"}}}, false)
	words := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{
		"Failed over 1 topic (t).",
		"Known to be missing: 7 offsets, in 1 of 1000 partitions.",
		"unknown for 1 partition.",
		"ABORTED t 900 10 7 1970-01-01T00:01:00.000Z - t 800 10 0 1970-01-01T00:01:00.000Z 2, from offset 4 t 700 10 - ",
		"NOT writable: - u: it has no leader",
	} {
		if !strings.Contains(words, want) {
			t.Errorf("no %q in:\n%s", want, &out)
		}
	}
	if lines := strings.Count(out.String(), "\n"); lines > 2*partitionRowsMax {
		t.Errorf("%d lines", lines)
	}
}

func TestRefusedPromotionIsNotReady(t *testing.T) {
	for _, dryRun := range []bool{true, false} {
		outcome := &linkapi.Outcome{Ended: []linkapi.EndedTopic{{Name: "t"}}}
		outcome.ErrorCode = -1
		var out strings.Builder
		printPromotion(&out, outcome, dryRun)
		if text := out.String(); strings.Contains(text, "Ready") || !strings.Contains(text, "cannot go on") {
			t.Errorf("dry run %t: %s", dryRun, text)
		}
	}
}
