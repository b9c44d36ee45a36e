package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// pausedSites returns two sites with the records a and b in the topics "bad" and "good", and a paused link.
func pausedSites(t *testing.T, opts ...embedded.Option) (source, target *site) {
	t.Helper()
	source = newSite(t, append(opts, embedded.Topic("bad", 1), embedded.Topic("good", 1))...)
	target = newSite(t)
	target.link(specFor(source))
	for _, topic := range []string{"bad", "good"} {
		write(t, source.Client, topic, 0, "a", "b")
		awaitSame(source, target, topic)
	}
	target.do(linkapi.Command{Op: linkapi.OpPause})
	return source, target
}

// mustStopAlone checks that only the topic "bad" stops, and keeps its records.
func mustStopAlone(source, target *site, words ...string) {
	t := target.t
	t.Helper()
	target.do(linkapi.Command{Op: linkapi.OpResume})
	mustSay(t, target.awaitState("bad", linkapi.Stopped).Problem, words...)
	write(t, source.NewClient(), "good", 0, "c")
	target.mustHave("good", "0@0=a", "0@1=b", "0@2=c")
	target.mustHave("bad", "0@0=a", "0@1=b")
}

func TestRecreatedSourceTopicStops(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := pausedSites(t)
		_, err := source.Admin.DeleteTopic(t.Context(), "bad")
		testclient.Must(t, err)
		wait.NoError(t, func() error {
			_, err := source.Admin.CreateTopic(t.Context(), 1, 1, nil, "bad")
			return err
		})
		write(t, source.NewClient(), "bad", 0, "x", "y", "z")
		mustStopAlone(source, target, "created again", "delete the topic here")

		_, err = target.Admin.DeleteTopic(t.Context(), "bad")
		testclient.Must(t, err)
		target.awaitState("bad", linkapi.Copying)
		target.mustHave("bad", "0@0=x", "0@1=y", "0@2=z")
	})
}

func TestSourceAheadOfItsRetentionStops(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := pausedSites(t)
		write(t, source.Client, "bad", 0, "c", "d", "e")
		testclient.Must(t, source.trim("bad", 0, 4))
		mustStopAlone(source, target, "deleted offsets 2 to 3 of partition 0")
	})
}

func TestTruncatedSourceStops(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		rewritten []string
		cause     string
	}{
		"shorter":   {cause: "it ends at offset 1 there, and the copy at 2"},
		"rewritten": {rewritten: []string{"x", "y"}, cause: "other records at offset 1"},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				dir, old := t.TempDir(), filepath.Join(t.TempDir(), "old")
				source := newSite(t, embedded.DataDir(dir), embedded.Topic("bad", 1), embedded.Topic("good", 1))
				target := newSite(t)
				write(t, source.Client, "good", 0, "a", "b")
				write(t, source.Client, "bad", 0, "a")
				testclient.Must(t, source.Stop(1))
				testclient.Must(t, os.CopyFS(old, os.DirFS(dir)))
				testclient.Must(t, source.Restart(t.Context(), 1))
				write(t, source.Client, "bad", 0, "b")
				target.link(specFor(source))
				awaitSame(source, target, "bad")
				target.do(linkapi.Command{Op: linkapi.OpPause})

				testclient.Must(t, source.Stop(1))
				testclient.Must(t, os.RemoveAll(dir))
				testclient.Must(t, os.Rename(old, dir))
				testclient.Must(t, source.Restart(t.Context(), 1))
				write(t, source.NewClient(), "bad", 0, tt.rewritten...)
				mustStopAlone(source, target, "truncated on the source", tt.cause)
			})
		})
	}
}

func TestExistingTopicIsNotOverwritten(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSite(t, embedded.Topic("taken", 1), embedded.Topic("free", 1))
		target := newSite(t, embedded.Topic("taken", 1))
		write(t, source.Client, "taken", 0, "theirs", "too")
		write(t, source.Client, "free", 0, "a")
		write(t, target.Client, "taken", 0, "ours")
		mustSay(t, target.link(specFor(source)).Skipped, "taken", "exists here")
		awaitSame(source, target, "free")
		target.mustHave("taken", "0@0=ours")
		_, err := target.try(linkapi.Command{Op: linkapi.OpPromote})
		mustSay(t, err, "topic taken is not copied", "--force")
		target.awaitState("free", linkapi.Copying)
	})
}

func TestLinksDoNotLoop(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		names := []string{"a", "b", "c"}
		var sites []*site
		for range names {
			sites = append(sites, newSite(t, embedded.Topic("orders", 1)))
		}
		_, err := sites[0].try(linkapi.Command{Op: linkapi.OpCreate, Spec: specFor(sites[0])})
		mustSay(t, err, "the source is this cluster")
		write(t, sites[0].Client, "orders", 0, "from a")
		for i, source := range sites {
			spec := specFor(source)
			spec.Prefix = names[i] + "."
			sites[(i+1)%len(sites)].link(spec)
		}
		status := sites[0].awaitStatus("the loop is found", func(s linkapi.Status) bool {
			return len(s.Topics) == 2 && slices.ContainsFunc(s.Skipped, func(t linkapi.SkippedTopic) bool { return t.Loop })
		})
		if status.Topics[0].Name != "c.b.orders" || status.Topics[1].Name != "c.orders" || status.Skipped[0].SourceName != "b.a.orders" {
			t.Fatalf("the status is %+v", status)
		}
		sites[2].mustHave("b.a.orders", "0@0=from a")
	})
}

func TestAnotherClusterAtTheSourcesAddressIsRefused(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		_, target := pausedSites(t)
		_, err := target.try(linkapi.Command{Op: linkapi.OpSet, Spec: specFor(newSite(t, embedded.Topic("bad", 1)))})
		mustSay(t, err, "but the link copies cluster")
	})
}
