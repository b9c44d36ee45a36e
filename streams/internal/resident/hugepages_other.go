//go:build unix && !linux

package resident

func useHugePages([]byte) {}
