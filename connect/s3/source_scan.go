package s3

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect/internal/filesink/layout"
	"github.com/moldau/moldau/internal/connect/format"
)

// A series is a source partition: a sink's files of one partition, in the order of their first
// offsets, or in generic mode one file.
type series struct {
	topic     string
	partition int32
	key       string // in generic mode
}

func (s series) fields() map[string]any {
	if s.key != "" {
		return map[string]any{"key": s.key}
	}
	return map[string]any{"topic": s.topic, "partition": int64(s.partition)}
}

func parseSeries(fields map[string]any) (s series) {
	s.key, _ = fields["key"].(string)
	s.topic, _ = fields["topic"].(string)
	partition, _ := fields["partition"].(int64)
	s.partition = int32(partition)
	return s
}

// A position is an offset in a series. All files before file have been read.
type position struct {
	file    int64 // the offset in the file's name; 0 in generic mode
	records int64 // that have been read from it
	done    bool  // it has no more
	identity
}

func (p position) fields() map[string]any {
	return map[string]any{"file": p.file, "records": p.records, "done": p.done, "etag": p.etag, "checksum": p.checksum, "earlier": p.earlier}
}

func parsePosition(fields map[string]any) (position, error) {
	file, hasFile := fields["file"].(int64)
	records, hasRecords := fields["records"].(int64)
	done, hasDone := fields["done"].(bool)
	if fields != nil && (!hasFile || !hasRecords || !hasDone || file < 0 || records < 0) {
		return position{}, errors.New(`an offset needs "file" and "records", which are whole numbers and not negative, and the boolean "done"`)
	}
	p := position{file: file, records: records, done: done}
	p.etag, _ = fields["etag"].(string)
	p.checksum, _ = fields["checksum"].(string)
	p.earlier, _ = fields["earlier"].(int64)
	return p, nil
}

// A file is an object with values, or in a listing also one with keys or headers.
type file struct {
	object
	series        series
	first         int64
	earlier       int64  // how many files of its series are before it
	part          string // "keys", "headers", or empty for values
	topic         string // to write to
	keys, headers object // zero if there are none
}

// classify reports whether an object is to be read.
func (s *selection) classify(o object) (f file, ok bool) {
	f.object = o
	if name := path.Base(o.Key); o.Size == 0 || strings.Contains("/"+o.Key, "/"+layout.StateDir+"/") || s.generic && (name[0] == '_' || name[0] == '.') {
		return f, false
	}
	if f.series.key = o.Key; !s.generic {
		first, rest, ok := layout.ParseName(o.Key)
		if !ok {
			return f, false
		}
		f.series, f.first, f.topic = series{topic: first.Topic, partition: first.Partition}, first.Offset, first.Topic
		if part, _, _ := strings.Cut(rest, "."); part == "keys" || part == "headers" {
			f.part = part
			return f, true
		}
	}
	if i := slices.IndexFunc(s.routes, func(r route) bool { return r.keys.MatchString(o.Key) }); i >= 0 {
		f.topic = s.routes[i].topic
		return f, true
	}
	return f, s.routes == nil
}

// formatOf returns the format of an object. kind takes precedence over its extension.
func (s *selection) formatOf(o object, kind format.Kind) format.Format {
	f := format.OfName(o.Key)
	f.Kind, f.Separator = cmp.Or(kind, f.Kind), s.separator
	return f
}

// list returns this task's files that are not read to their end or may have been replaced, in order.
func (s *source) list(ctx context.Context) (files []file, err error) {
	beside := map[string]object{}
	listed := map[series][]int64{} // the first offsets of all files
	stem := func(f file, part string) string {
		return path.Dir(f.Key) + "/" + f.series.topic + "+" + strconv.Itoa(int(f.series.partition)) + "+" + strconv.FormatInt(f.first, 10) + part
	}
	err = s.objects.walk(ctx, s.prefix, func(o object) bool {
		f, ok := s.classify(o)
		if !ok || !s.owns(f.series) {
			return true
		}
		at := s.positions[f.series]
		if f.part == "" && !s.generic {
			listed[f.series] = append(listed[f.series], f.first)
		}
		switch {
		case f.first < at.file || f.first == at.file && at.done && !at.mayBeReplaced(f):
		case f.part != "":
			beside[stem(f, f.part)] = o
		default:
			files = append(files, f)
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	for of, firsts := range listed {
		slices.Sort(firsts)
		if err := s.positions[of].checkEarlier(of, firsts); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(files, func(a, b file) int { return cmp.Or(cmp.Compare(a.first, b.first), strings.Compare(a.Key, b.Key)) })
	for i, f := range files {
		files[i].keys, files[i].headers = beside[stem(f, "keys")], beside[stem(f, "headers")]
		place, _ := slices.BinarySearch(listed[f.series], f.first)
		files[i].earlier = int64(place)
	}
	return files, nil
}

func (s *source) owns(of series) bool {
	return (uint64(crc32.ChecksumIEEE([]byte(of.key+of.topic)))+uint64(of.partition))%uint64(s.task.Count) == uint64(s.task.ID)
}

// scan returns the files to read next. A listing is not a snapshot: it can have a file and lack one
// that a sink published just before it. So a second listing follows, which is complete up to the last
// file of the first.
func (s *source) scan(ctx context.Context) ([]file, error) {
	files, err := s.list(ctx)
	if err != nil || len(files) == 0 || s.generic {
		return files, err
	}
	last := map[series]int64{}
	for _, f := range files {
		last[f.series] = f.first
	}
	if files, err = s.list(ctx); err != nil {
		return nil, err
	}
	files = slices.DeleteFunc(files, func(f file) bool {
		limit, seen := last[f.series]
		return !seen || f.first > limit
	})
	return files, checkDistinct(files)
}

// checkDistinct rejects files that a position cannot tell apart.
func checkDistinct(files []file) error {
	previous := map[series]*file{}
	for i, f := range files {
		if p := previous[f.series]; p != nil && p.first == f.first {
			return errors.New("the files " + p.Key + " and " + f.Key + " start at the same record; select one copy with topics.dir or " + routesSetting)
		}
		previous[f.series] = &files[i]
	}
	return nil
}
