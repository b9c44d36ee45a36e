package metadata

import (
	"encoding/binary"
	"fmt"
	"iter"
	"maps"
	"slices"
)

// LinksVersion is the level of VersionFeature from which a cluster can have links.
const LinksVersion int16 = 7

// A Link copies topics of another cluster (ADR 0068).
type Link struct {
	Name string
	// Version counts the changes, so that a broker can make one on top of what it has seen.
	Version       int64
	SourceCluster string
	// Spec and Credentials are the JSON forms of the types of those names in package linkapi.
	Spec        string
	Credentials Secret
	Paused      bool
	// Ended is set once all topics have been made writable together. Nothing follows the source any more.
	Ended bool
}

// Secret is text that is printed and marshalled as a placeholder.
type Secret string

func (Secret) String() string                 { return "[hidden]" }
func (s Secret) GoString() string             { return s.String() }
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// LinkRecord sets a Link, or removes it with its notes.
type LinkRecord struct {
	Link   Link
	Remove bool
}

// resourceLink is not a resource type of Kafka's, so no request can name it.
const resourceLink int8 = 100

// LinkNotes returns the resource under which a link remembers what it has changed, such as the ACLs that
// it has created.
func LinkNotes(link string) ConfigResource { return ConfigResource{Type: resourceLink, Name: link} }

// HasLinks reports whether the cluster's feature level allows links.
func (img *Image) HasLinks() bool { return img.features[VersionFeature] >= LinksVersion }

// Link returns the link of that name.
func (img *Image) Link(name string) (*Link, bool) {
	l, ok := img.links[name]
	return l, ok
}

// Links returns all links, in the order of their names.
func (img *Image) Links() iter.Seq[*Link] {
	return func(yield func(*Link) bool) {
		for _, name := range slices.Sorted(maps.Keys(img.links)) {
			if !yield(img.links[name]) {
				return
			}
		}
	}
}

func (d *Delta) replayLink(rec *LinkRecord) error {
	name := rec.Link.Name
	if before, ok := d.next.links[name]; ok && rec.Link.Version <= before.Version {
		return fmt.Errorf("version %d of link %q cannot follow version %d", rec.Link.Version, name, before.Version)
	}
	links := make(map[string]*Link, len(d.next.links)+1)
	maps.Copy(links, d.next.links)
	links[name] = new(rec.Link)
	if rec.Remove {
		delete(links, name)
		d.setConfig(LinkNotes(name), nil)
	}
	if len(links) == 0 {
		links = nil
	}
	d.next.links = links
	return nil
}

func (img *Image) yieldLinks(yield func(Record) bool) bool {
	for l := range img.Links() {
		if !yield(&LinkRecord{Link: *l}) {
			return false
		}
	}
	return true
}

func (*LinkRecord) kind() (recordType, recordVersion) { return typeLink, 0 }

func (rec *LinkRecord) appendBody(dst []byte) []byte {
	l := &rec.Link
	dst = appendString(dst, l.Name)
	dst = binary.AppendVarint(dst, l.Version)
	dst = appendString(dst, l.SourceCluster)
	dst = appendString(dst, l.Spec)
	dst = appendString(dst, string(l.Credentials))
	dst = appendBool(dst, l.Paused)
	dst = appendBool(dst, l.Ended)
	return appendBool(dst, rec.Remove)
}

func (rec *LinkRecord) readBody(r *reader, _ recordVersion) {
	rec.Link = Link{
		Name:          r.string(),
		Version:       r.varint(),
		SourceCluster: r.string(),
		Spec:          r.string(),
		Credentials:   Secret(r.string()),
		Paused:        r.bool(),
		Ended:         r.bool(),
	}
	rec.Remove = r.bool()
}
