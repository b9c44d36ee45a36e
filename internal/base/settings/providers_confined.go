package settings

import (
	"fmt"
	"os"
	"path/filepath"
)

// An opener opens a file whose path is at or below one of the allowed paths. An empty list allows all.
type opener func(file string, allowed []string) (*os.File, error)

// openFollowingLinks is for the operator's own configs, whose links are the operator's too.
func openFollowingLinks(file string, _ []string) (*os.File, error) { return os.Open(file) }

// openConfined follows symbolic links only if they end within the allowed paths. An allowed path may
// itself be a link, as the files of a Kubernetes secret are.
func openConfined(file string, allowed []string) (*os.File, error) {
	if len(allowed) == 0 {
		return os.Open(file)
	}
	target, err := filepath.EvalSymlinks(file)
	for _, path := range allowed {
		dir, dirErr := filepath.EvalSymlinks(path)
		if rel, inside := relativeTo(dir, target); err == nil && dirErr == nil && inside {
			if rel == "." {
				return os.Open(dir)
			}
			return os.OpenInRoot(dir, rel) // in case a link has appeared since
		}
	}
	// One message for both, because the difference would reveal which files exist elsewhere.
	return nil, fmt.Errorf("%s does not exist, or is reached by a symbolic link that leads outside the provider's allowed.paths", file)
}

// relativeTo returns the path of file within dir, and whether it is at or below dir.
func relativeTo(dir, file string) (rel string, inside bool) {
	rel, err := filepath.Rel(dir, file)
	return rel, err == nil && filepath.IsLocal(rel)
}
