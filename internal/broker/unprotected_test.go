package broker

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestNodeSaysThatItIgnoresACLs(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		fsys := vfs.NewMem()
		b := started(t, fsys, [2]string{"authorizer.class.name", config.StandardAuthorizer}, [2]string{"super.users", "User:ANONYMOUS"})
		client := clientOf(t, b)
		deny := kadm.NewACLs().Deny("User:eve").Topics("t").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
		if created, err := kadm.NewClient(client).CreateACLs(t.Context(), deny); err != nil || created[0].Err != nil {
			t.Fatal(created, err)
		}
		client.Close()
		stopped(t, b)

		log, err := os.Create(filepath.Join(t.TempDir(), "log"))
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		b = newTestBroker(t, fsys)
		b.deps.Logger = slog.New(slog.NewTextHandler(log, nil))
		if err := b.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		stopped(t, b)
		if text, err := os.ReadFile(log.Name()); !strings.Contains(string(text), "this node enforces none of them") {
			t.Errorf("the log: %s, %v", text, err)
		}
	})
}
