package state

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/formats"
)

// messagesMax bounds the incompatibilities that are reported for one pair of schemas.
const messagesMax = 100

// Check returns why the schema of a request is not compatible with a version of a subject or, if number
// is 0, why it could not be the next version. It returns nothing if it is compatible.
func (s *State) Check(subject string, number int, r Request) ([]string, error) {
	against := Live(s.subjects[subject], false)
	if number != 0 {
		wanted := s.at(subject, number)
		if against = Filter(against, func(v *Version) bool { return v == wanted }); len(against) == 0 && number != Latest {
			return nil, errVersionNotFound(number)
		}
	}
	c, err := s.candidate(subject, r)
	if err != nil || c.invalid != nil {
		return nil, cmp.Or(err, valueOf(c).invalid)
	}
	if s.find(c, against) == nil {
		if err := c.checkNew(); err != nil {
			return nil, err
		}
	}
	return s.incompatibilities(s.inherit(c), against), nil
}

// incompatibilities compares the candidate with the last of versions in its compatibility group, or at
// a transitive level with each, until one fails. The messages have the shape of Confluent's.
func (s *State) incompatibilities(c *candidate, versions []*Version) []string {
	if messages := c.reservedFieldConflicts(versions); len(messages) > 0 {
		return messages
	}
	direction, transitive := strings.CutSuffix(c.config.Level, "_TRANSITIVE")
	if direction == "NONE" {
		return nil
	}
	group, grouped := c.Metadata.Property(c.config.Group)
	for _, v := range slices.Backward(versions) {
		if value, ok := v.Metadata.Property(c.config.Group); c.config.Group != "" && (value != group || ok != grouped) {
			continue
		}
		if messages := s.compare(c, v, direction); len(messages) > 0 {
			// The messages describe what the old schema refers to as well.
			_, err := s.source(v.Subject, &v.Content, c.allow)
			if denied, ok := errors.AsType[*Error](err); ok {
				messages = []string{"The reasons are not shown, because the old schema has references: " + denied.Message}
			}
			return append(messages, fmt.Sprintf("{oldSchemaVersion: %d}", v.Number), fmt.Sprintf("{compatibility: '%s'}", c.config.Level))
		}
		if !transitive {
			break
		}
	}
	return nil
}

func (s *State) compare(c *candidate, v *Version, direction string) (messages []string) {
	if c.Type != v.Type {
		return []string{fmt.Sprintf("Incompatible because of different schema type: the new schema is %s and the old one %s", c.Format(), v.Format())}
	}
	old, err := s.Parse(v, nil)
	if err != nil {
		return []string{fmt.Sprintf("The old schema cannot be parsed, so only the level NONE accepts a new one: %v", err)}
	}
	if direction != "FORWARD" {
		messages = describeAll(formats.Incompatibilities(c.parsed, old, c.config.Policy), "new", "old")
	}
	if direction != "BACKWARD" {
		messages = append(messages, describeAll(formats.Incompatibilities(old, c.parsed, c.config.Policy), "old", "new")...)
	}
	return messages
}

func describeAll(all []schema.Incompatibility, reader, writer string) (messages []string) {
	roles := strings.NewReplacer(schema.Reader, reader, schema.Writer, writer)
	for _, in := range all[:min(len(all), messagesMax)] {
		messages = append(messages, fmt.Sprintf("{errorType:'%s', description:'%s', additionalInfo:'%s'}", in.Kind, roles.Replace(in.Message), in.Path))
	}
	return messages
}
