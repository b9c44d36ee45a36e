package cli

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/record"
)

func TestDumpHidesCredentials(t *testing.T) {
	key := []byte("secret-key")
	for kind, rec := range map[string]metadata.Record{
		"SCRAM": &metadata.ScramRecord{User: "a", Mechanism: 1, Credential: &metadata.ScramCredential{Salt: key, StoredKey: key, ServerKey: key}},
		"link":  &metadata.LinkRecord{Link: metadata.Link{Name: "a", Version: 1, Credentials: metadata.Secret(key)}},
	} {
		entry := metadata.AppendEnvelope([]byte{1}, []metadata.Record{rec})
		batch := build(t, record.NewBuilder().Append(stamp, nil, entry), record.None)
		batch.SetBaseOffset(5)
		for _, format := range []string{"text", "json"} {
			out, stderr, status := dump(t, []string{"--records", "-o", format}, segmentName, map[string][]byte{segmentName: batch})
			if status != 0 || !strings.Contains(out, "[hidden: "+kind+" credentials]") || strings.Contains(out, "secret") || strings.Contains(out, "base64") {
				t.Errorf("%s: status %d: %s%s", kind, status, out, stderr)
			}
		}
	}
}
