package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/testcluster"
)

// The tests of secured_*_test.go run the commands, Streams and Connect on clusters with TLS, SASL and
// the authorizer. Applications, workers and connectors get only the ACLs in the tables of the manual.

// startSecured starts a cluster with SASL_SSL, whose clients are those of the super user admin.
func startSecured(t *testing.T, opts ...[]embedded.Option) *testcluster.Cluster {
	t.Helper()
	own := []embedded.Option{embedded.TLS(), sesameUser("admin"), embedded.Config("super.users", "User:admin")}
	return testcluster.Start(t, append(slices.Concat(opts...), own...)...).As("admin")
}

// sesameUser adds a user whose password is sesame- and the name.
func sesameUser(name string) embedded.Option { return embedded.User(name, "sesame-"+name) }

// documented returns a user with the ACLs in the table under a heading of the manual. names are
// pairs of a placeholder and its value.
func documented(t *testing.T, name, page, heading string, names ...string) []embedded.Option {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../docs", page))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "### "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	opts, fill := []embedded.Option{sesameUser(name)}, strings.NewReplacer(append(names, "`", "", " ", "")...)
	for row := range strings.Lines(section) {
		if cells := strings.Split(fill.Replace(row), "|"); len(cells) > 4 && strings.Contains(row, "| `") {
			for resource := range strings.SplitSeq(cells[2], ",") {
				opts = append(opts, embedded.Allow(name, cells[1]+":"+resource, strings.Split(cells[3], ",")...))
			}
		}
	}
	if len(opts) == 1 {
		t.Fatalf("%s has no table of ACLs under %q", page, heading)
	}
	return opts
}
