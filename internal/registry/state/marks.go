package state

import (
	"encoding/json"
	"maps"
	"math"
	"slices"

	"github.com/moldau/moldau/internal/schema"
)

// MarkIDs returns the records that make the highest id of each context survive any deletion.
func (s *State) MarkIDs() (records []Record) {
	for _, context := range slices.Sorted(maps.Keys(s.maxIDs)) {
		if id := s.maxIDs[context]; id > s.markedIDs[context] {
			records = append(records, s.put(key{Type: keyNoop, Context: context}, maxIDValue{id})...)
		}
	}
	return records
}

// Marks returns records with the highest id of each context in which records add a version.
func (s *State) Marks(records []Record) (marks []Record) {
	highest := map[string]int{}
	for _, r := range records {
		var k key
		var v struct{ ID int }
		if json.Unmarshal(r.Key, &k) == nil && k.Type == keySchema && json.Unmarshal(r.Value, &v) == nil {
			context := contextOf(k.Subject)
			highest[context] = max(highest[context], s.maxIDs[context], v.ID)
		}
	}
	for _, context := range slices.Sorted(maps.Keys(highest)) {
		marks = append(marks, mark(context, highest[context]))
	}
	return marks
}

// MarksAbove returns records with the highest id of each context in which s has used more ids than other.
func (s *State) MarksAbove(other *State) (marks []Record) {
	for _, context := range slices.Sorted(maps.Keys(s.maxIDs)) {
		if s.maxIDs[context] > other.maxIDs[context] {
			marks = append(marks, mark(context, s.maxIDs[context]))
		}
	}
	return marks
}

// SkipIDs returns records that raise the highest id of each context by count, or by half of what is left.
func (s *State) SkipIDs(count int) (marks []Record) {
	highest := map[string]int{schema.DefaultContext: 0}
	maps.Copy(highest, s.maxIDs)
	for _, context := range slices.Sorted(maps.Keys(highest)) {
		id := highest[context]
		marks = append(marks, mark(context, id+min(count, (math.MaxInt32-id)/2)))
	}
	return marks
}

// IDsAbove returns how many more ids s has used than other, in the contexts in which it has used more.
func (s *State) IDsAbove(other *State) (count int) {
	for context, id := range s.maxIDs {
		count += max(0, id-other.maxIDs[context])
	}
	return count
}

func mark(context string, id int) Record {
	return Record{Key: key{Type: keyNoop, Context: context}.bytes(), Value: encode(maxIDValue{id})}
}
