package config

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/base/settings"
)

func TestAuditSettings(t *testing.T) {
	for _, c := range []struct {
		settings, problem string
		changes           bool
	}{
		{settings: ""},
		{settings: "audit.changes=true", changes: true},
		{settings: "audit.topic=__audit", changes: true},
		{settings: "audit.topic=__audit audit.changes=false"},
		{settings: "audit.topic=a/b", problem: "is not a topic name"},
		{settings: "audit.topic=__consumer_offsets", problem: "belongs to a coordinator"},
	} {
		entries, err := settings.ReadOverrides(strings.Fields("node.id=1 " + c.settings))
		if err != nil {
			t.Fatal(err)
		}
		switch b, err := New(entries); {
		case err != nil && (c.problem == "" || !strings.Contains(err.Error(), c.problem)), err == nil && c.problem != "":
			t.Errorf("%s: error %v, want %q", c.settings, err, c.problem)
		case err == nil && b.Audit.Changes != c.changes:
			t.Errorf("%s: changes are recorded: %v", c.settings, b.Audit.Changes)
		}
	}
}
