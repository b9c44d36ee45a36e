package log

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const (
	metaPropertiesFile     = "meta.properties"
	metaPropertiesBytesMax = 64 << 10
	metaPropertiesVersion  = 1
	metaPropertiesAdvice   = "restore it from a backup (docs/operate/backup.md#damaged-files); if the directory holds nothing to keep, empty it and it is formatted again"

	// moldauFormat is the version of the files that Moldau adds to Kafka's in a data directory. A
	// directory without the moldau.format key was formatted by Apache Kafka.
	moldauFormat = 1
)

// metaProperties identifies a data directory and its owner. Java: MetaProperties, version 1.
type metaProperties struct {
	ClusterID   string // "" until the node has joined a cluster
	NodeID      ids.NodeID
	DirectoryID ids.DirectoryID
	Format      int // moldau.format; 0 if Apache Kafka formatted the directory

	unknown []property // unrecognized keys, preserved when the file is rewritten
}

type property struct{ key, value string }

// writeMetaProperties atomically and durably replaces meta.properties.
func writeMetaProperties(fsys vfs.FS, dir string, m metaProperties) error {
	return vfs.ReplaceFile(fsys, dir, metaPropertiesFile, m.encode())
}

// readMetaProperties reads meta.properties. found is false if the file does not exist.
func readMetaProperties(fsys vfs.FS, dir string) (m metaProperties, found bool, err error) {
	content, err := fileio.ReadSmallFile(fsys, dir, metaPropertiesFile, metaPropertiesBytesMax)
	if err != nil || content == nil {
		return metaProperties{}, false, err
	}
	m, err = decodeMetaProperties(content)
	if err != nil {
		return metaProperties{}, true, fileio.Damaged(dir, metaPropertiesFile, metaPropertiesAdvice, err)
	}
	return m, true, nil
}

func (m metaProperties) encode() []byte {
	all := []property{
		{key: "node.id", value: strconv.Itoa(int(m.NodeID))},
		{key: "version", value: strconv.Itoa(metaPropertiesVersion)},
	}
	if m.ClusterID != "" {
		all = append(all, property{key: "cluster.id", value: m.ClusterID})
	}
	if !m.DirectoryID.IsZero() {
		all = append(all, property{key: "directory.id", value: m.DirectoryID.String()})
	}
	if m.Format != 0 {
		all = append(all, property{key: "moldau.format", value: strconv.Itoa(m.Format)})
	}
	all = append(all, m.unknown...)
	// Java's Properties.store also sorts by key.
	slices.SortFunc(all, func(x, y property) int { return strings.Compare(x.key, y.key) })
	var b []byte
	for _, p := range all {
		b = appendPropertyText(b, p.key, true)
		b = append(b, '=')
		b = appendPropertyText(b, p.value, false)
		b = append(b, '\n')
	}
	return b
}

func decodeMetaProperties(content []byte) (metaProperties, error) {
	props, err := uniqueProperties(content)
	if err != nil {
		return metaProperties{}, err
	}
	m := metaProperties{NodeID: ids.NoNode}
	version := ""
	for _, p := range props {
		if p.key == "version" {
			version = p.value
			continue
		}
		if err := m.set(p); err != nil {
			return metaProperties{}, err
		}
	}
	if version != strconv.Itoa(metaPropertiesVersion) {
		return metaProperties{}, fmt.Errorf("its version is %q and this release supports only version %d", version, metaPropertiesVersion)
	}
	if m.NodeID < 0 {
		return metaProperties{}, errors.New("it has no node.id")
	}
	return m, nil
}

func (m *metaProperties) set(p property) error {
	switch p.key {
	case "cluster.id":
		m.ClusterID = p.value
	case "node.id":
		n, err := strconv.ParseInt(p.value, 10, 32)
		if err != nil || n < 0 {
			return fmt.Errorf("its node.id %q is not a non-negative number", p.value)
		}
		m.NodeID = ids.NodeID(n)
	case "directory.id":
		id, err := ids.ParseUUID(p.value)
		if err != nil {
			return fmt.Errorf("its directory.id: %w", err)
		}
		m.DirectoryID = id
	case "moldau.format":
		n, err := strconv.Atoi(p.value)
		if err != nil || n < 1 {
			return fmt.Errorf("its moldau.format %q is not a positive number", p.value)
		}
		if n > moldauFormat {
			return fmt.Errorf("its moldau.format is %d and this release supports up to %d: a later release wrote it", n, moldauFormat)
		}
		m.Format = n
	default:
		m.unknown = append(m.unknown, p)
	}
	return nil
}

// uniqueProperties parses a Java properties file in which the last of duplicate keys wins. Unlike a
// configuration file, it must be valid UTF-8: brokers write only ASCII, so anything else is damage.
func uniqueProperties(content []byte) ([]property, error) {
	if !utf8.Valid(content) {
		return nil, errors.New("it is not text")
	}
	entries, err := settings.ReadProperties(metaPropertiesFile, content)
	if err != nil {
		return nil, err
	}
	var props []property
	index := make(map[string]int)
	for _, e := range entries {
		if i, seen := index[e.Name]; seen {
			props[i].value = e.Value
			continue
		}
		index[e.Name] = len(props)
		props = append(props, property{key: e.Name, value: e.Value})
	}
	return props, nil
}

// appendPropertyText appends a key or value, escaped as java.util.Properties requires.
func appendPropertyText(b []byte, s string, key bool) []byte {
	for i, r := range s {
		switch {
		case r == '\t':
			b = append(b, `\t`...)
		case r == '\n':
			b = append(b, `\n`...)
		case r == '\r':
			b = append(b, `\r`...)
		case r == '\f':
			b = append(b, `\f`...)
		case strings.ContainsRune(`\=:#!`, r), r == ' ' && (key || i == 0):
			b = append(b, '\\', byte(r))
		case r < ' ' || r > '~':
			b = appendEscapedRune(b, r)
		default:
			b = append(b, byte(r))
		}
	}
	return b
}

// appendEscapedRune appends r as UTF-16 \uXXXX escapes, which are valid in any file encoding.
func appendEscapedRune(b []byte, r rune) []byte {
	if r > 0xffff {
		r -= 0x10000
		b = appendEscapedRune(b, 0xd800+r>>10)
		return appendEscapedRune(b, 0xdc00+r&0x3ff)
	}
	return fmt.Appendf(b, `\u%04X`, r)
}

// ClusterOf returns the cluster that a data directory belongs to, without changing it. The result is
// "" if there is none, or if meta.properties cannot be read, which NewStore reports.
func ClusterOf(fsys vfs.FS, dir string) string {
	meta, _, err := readMetaProperties(fsys, dir)
	if err != nil {
		return ""
	}
	return meta.ClusterID
}
