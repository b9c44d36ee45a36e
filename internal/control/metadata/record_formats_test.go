package metadata

import (
	"errors"
	"maps"
	"reflect"
	"testing"
)

type formatKey struct {
	typ     recordType
	version recordVersion
}

// releasedVersion is the highest level of VersionFeature in any release, and releasedLevels are
// the records that releases can read. Both grow when a release is made, and at no other time.
const releasedVersion = 7

var releasedLevels = map[formatKey]int16{
	{1, 0}: 1, {2, 0}: 1, {3, 0}: 1, {4, 0}: 1, {5, 0}: 1, {6, 0}: 1, {7, 0}: 1, {8, 0}: 1, {9, 0}: 1, {10, 0}: 1,
	{3, 1}: 2, {6, 1}: 2, {7, 1}: 2, {11, 0}: 2,
	{3, 2}: 3, {11, 1}: 3,
	{6, 2}: 5, {7, 2}: 5, {12, 0}: 5,
	{13, 0}: 6, {14, 0}: 6, {15, 0}: 6,
	{16, 0}: 7, {17, 0}: 7, {18, 0}: 7, {18, 1}: 7, {19, 0}: 7, {20, 0}: 7, {21, 0}: 7, {22, 0}: 7, {23, 0}: 7,
	{24, 0}: 7, {25, 0}: 7, {26, 0}: 7, {27, 0}: 7, {28, 0}: 7, {29, 0}: 7, {30, 0}: 7, {31, 0}: 7,
}

func TestNewRecordsNeedANewLevel(t *testing.T) {
	atReleasedLevels := map[formatKey]int16{}
	for _, f := range recordFormats {
		if f.level <= releasedVersion {
			atReleasedLevels[formatKey{f.typ, f.version}] = f.level
		}
		if f.level > LatestVersion {
			t.Errorf("record type %d version %d needs level %d, above LatestVersion %d", f.typ, f.version, f.level, LatestVersion)
		}
	}
	if !maps.Equal(atReleasedLevels, releasedLevels) {
		t.Errorf("the records of levels 1 to %d are released and cannot change; give a new record a higher level\n got %v\nwant %v",
			releasedVersion, atReleasedLevels, releasedLevels)
	}
}

func TestEveryRecordFormatHasAnExample(t *testing.T) {
	examples := map[formatKey]Record{}
	for _, rec := range everyRecord() {
		typ, version := rec.kind()
		examples[formatKey{typ, version}] = rec
	}
	for _, f := range recordFormats {
		key := formatKey{f.typ, f.version}
		rec, ok := examples[key]
		delete(examples, key)
		switch {
		case !ok:
			t.Errorf("record type %d version %d has two rows, or no example in everyRecord", f.typ, f.version)
		case reflect.TypeOf(f.new()) != reflect.TypeOf(rec):
			t.Errorf("record type %d version %d is written from %T but read into %T", f.typ, f.version, rec, f.new())
		case Level(rec) != f.level:
			t.Errorf("Level(%T) = %d, want %d", rec, Level(rec), f.level)
		}
	}
	for key, rec := range examples {
		t.Errorf("%T version %d has no row in recordFormats", rec, key.version)
	}
}

// The level that a record needs depends on its content, because it is written in the lowest
// version that can hold it.
func TestLevels(t *testing.T) {
	for i, want := range []int16{1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 2, 2, 2, 2, 2, 3, 3} {
		if rec := everyRecord()[i]; Level(rec) != want {
			t.Errorf("%+v needs level %d, want %d", rec, Level(rec), want)
		}
	}
}

// unlistedRecord stands for a record whose author forgot recordFormats.
type unlistedRecord struct {
	RemoveTopicRecord
	key formatKey
}

func (u *unlistedRecord) kind() (recordType, recordVersion) { return u.key.typ, u.key.version }

func TestUnlistedRecordIsNeitherWrittenNorRead(t *testing.T) {
	for _, key := range []formatKey{{1000, 0}, {typePartition, 1000}} {
		rec := &unlistedRecord{key: key}
		if level := Level(rec); level <= LatestVersion {
			t.Errorf("unlisted record %v may be written at level %d", key, level)
		}
		if _, err := ReadEnvelope(AppendEnvelope(nil, []Record{rec})); !errors.Is(err, ErrNewer) {
			t.Errorf("reading unlisted record %v: %v, want ErrNewer", key, err)
		}
	}
}
