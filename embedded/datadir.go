package embedded

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/broker/devbucket"
)

// prepareDir returns the absolute path of the data directory, which it creates if it is temporary.
func (o *options) prepareDir() (string, error) {
	parent := o.dir
	if parent == "" {
		parent = os.TempDir()
	}
	dir, err := filepath.Abs(parent)
	switch {
	case err != nil:
		return "", err
	case strings.Contains(dir, ","):
		return "", fmt.Errorf("the path %s has a comma, which separates directories in log.dirs; name another with DataDir", dir)
	case o.dir == "":
		return os.MkdirTemp(dir, "moldau-embedded-")
	}
	if had := nodesIn(dir); had != 0 && had != o.nodes {
		return "", fmt.Errorf("%s has the data of a %d-node cluster, and the number of nodes cannot change; use Nodes(%[2]d) or another directory", dir, had)
	}
	return dir, nil
}

// nodeDir returns where a node has its data. The layout is that of "moldau dev --data".
func nodeDir(dir string, id, nodes int, tiered bool) string {
	if nodes == 1 && tiered {
		return devbucket.LogDir(dir)
	}
	if nodes == 1 {
		return dir
	}
	return filepath.Join(dir, "node"+strconv.Itoa(id))
}

// nodesIn returns the size of the cluster that has used dir, or 0 if none has.
func nodesIn(dir string) int {
	tiered := devbucket.Exists(dir)
	for nodes := nodesMax; nodes > 0; nodes-- {
		if _, err := os.Stat(filepath.Join(nodeDir(dir, nodes, nodes, tiered), "meta.properties")); err == nil {
			return nodes
		}
	}
	return 0
}
