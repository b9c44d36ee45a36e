package settings

import (
	"fmt"
	"strings"
)

// ReadOverrides reads NAME=VALUE arguments of --override.
func ReadOverrides(args []string) ([]Entry, error) {
	var entries []Entry
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		if name = strings.TrimSpace(name); !ok || name == "" {
			return nil, fmt.Errorf("--override %s: write it as NAME=VALUE", arg)
		}
		entries = append(entries, Entry{Name: name, Value: value, Where: "--override"})
	}
	return entries, nil
}
