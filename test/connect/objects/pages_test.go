//go:build manual && linux

package objects

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/test/connect/servers"
	"github.com/moldau/moldau/test/harness/wait"
)

// startForPage starts PostgreSQL and moldau dev, and sets the variables that pages expect. It returns
// a directory on the PATH, and the broker's address.
func startForPage(t *testing.T) (bin, broker string) {
	s3Client(t)
	database := must(servers.StartPostgres())
	t.Cleanup(database.Close)
	bin, broker = t.TempDir(), freeAddress()
	api := &worker{address: freeAddress()}
	must(0, os.Symlink(*moldau, filepath.Join(bin, "moldau")))
	for name, value := range map[string]string{
		"PATH":   strings.Join([]string{bin, filepath.Dir(servers.PostgresProgram("psql")), os.Getenv("PATH")}, ":"),
		"PGHOST": "127.0.0.1", "PGPORT": fmt.Sprint(database.Port), "PGUSER": servers.PostgresUser, "PGPASSWORD": servers.PostgresPassword,
		"MOLDAU_BROKERS": broker, "MOLDAU_CONNECT_URL": "http://" + api.address,
	} {
		t.Setenv(name, value)
	}
	port := func(address string) string { _, port, _ := net.SplitHostPort(address); return port }
	start(t, exec.Command(*moldau, "dev", "--data", t.TempDir(), "--port", port(broker), "--connect-port", port(api.address), "--http-port", "0"))
	wait.Until(t, "the worker is ready", func() bool { status, _ := api.call("GET", "/health", nil); return status == 200 })
	return bin, broker
}

// shell runs a script in the root of the repository.
func shell(t *testing.T, script string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-ec", script)
	cmd.Dir = "../../.."
	output, err := cmd.CombinedOutput()
	return string(output), err
}

// awaitOutput repeats a script until it prints want.
func awaitOutput(t *testing.T, script, want string) {
	t.Helper()
	var last string
	wait.Until(t, "the script prints "+want, func() bool {
		output, _ := shell(t, script)
		if output != last {
			t.Logf("the script prints:\n%s", output)
		}
		last = output
		return output == want
	})
}

// Each script of the page must succeed, or in time print the text that follows it.
func TestCopyADatabase(t *testing.T) {
	startForPage(t)
	mariaDB := must(servers.StartMariaDB(servers.MariaDBBinlog...))
	t.Cleanup(mariaDB.Close)
	t.Setenv("MYSQL_TCP_PORT", fmt.Sprint(mariaDB.Port))
	t.Setenv("MYSQL_USER", servers.MariaDBUser)
	t.Setenv("MYSQL_PWD", servers.MariaDBPassword)
	page := string(must(os.ReadFile("../../../docs/use/connect/copy-a-database.md")))
	steps := regexp.MustCompile("(?s)```sh\n(.*?)```(?:\n\n```text\n(.*?)```)?").FindAllStringSubmatch(page, -1)
	if len(steps) == 0 {
		t.Fatal("the page has no script")
	}
	for _, step := range steps {
		script, want := step[1], step[2]
		if want != "" {
			awaitOutput(t, script, want)
		} else if output, err := shell(t, script); err != nil || strings.Contains(strings.ToLower(output), "warning") {
			t.Fatalf("%s: %v\n%s", script, err, output)
		}
	}
}
