package cli

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/record"
)

func TestDumpHidesCredentials(t *testing.T) {
	key := []byte("secret-key")
	entry := metadata.AppendEnvelope([]byte{1}, []metadata.Record{
		&metadata.ScramRecord{User: "a", Mechanism: 1, Credential: &metadata.ScramCredential{Salt: key, StoredKey: key, ServerKey: key}},
	})
	batch := build(t, record.NewBuilder().Append(stamp, nil, entry), record.None)
	batch.SetBaseOffset(5)
	for _, format := range []string{"text", "json"} {
		out, stderr, status := dump(t, []string{"--records", "-o", format}, segmentName, map[string][]byte{segmentName: batch})
		if status != 0 || !strings.Contains(out, "[hidden: SCRAM credentials]") || strings.Contains(out, "secret") || strings.Contains(out, "base64") {
			t.Errorf("status %d: %s%s", status, out, stderr)
		}
	}
}
