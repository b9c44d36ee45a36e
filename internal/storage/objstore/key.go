package objstore

import (
	"fmt"
	"io/fs"
	"strings"
)

// checkKey rejects a key that a directory could not hold, or would hold under another name. Memory
// rejects the same keys, so that a test notices.
func checkKey(key string) error {
	hidden := strings.HasPrefix(key, ".") || strings.Contains(key, "/.")
	if !fs.ValidPath(key) || hidden || strings.ContainsAny(key, "\\\x00") {
		return fmt.Errorf("%q is not a valid key of an object", key)
	}
	return nil
}

func checkPrefix(prefix string) error {
	folder, ok := strings.CutSuffix(prefix, "/")
	if prefix != "" && (!ok || checkKey(folder) != nil) {
		return fmt.Errorf("%q is not a valid prefix of a listing", prefix)
	}
	return nil
}
