package config

import (
	"errors"
	"io/fs"
	"os"
	"unicode"
)

// onDisk returns the spelling under which a configured path exists. Release 0.1.0 passed the bytes
// of a Latin-1 file to the system undecoded, and the directories that it created must be found.
func onDisk(path string) string {
	var latin1 []byte
	for _, r := range path {
		if r > unicode.MaxLatin1 {
			return path
		}
		latin1 = append(latin1, byte(r))
	}
	if string(latin1) == path {
		return path
	}
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(string(latin1)); err == nil {
			return string(latin1)
		}
	}
	return path
}
