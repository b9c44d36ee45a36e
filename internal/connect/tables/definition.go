package tables

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
)

// ShortName returns the name of the table as users write it. r must have passed Check.
func (r *Request) ShortName() string {
	return strings.TrimPrefix(r.tableName().String(), namespace+".")
}

// Connector returns the name of the table's connector. r must have passed Check.
func (r *Request) Connector() string { return connectorOf(r.tableName()) }

// RequestOf returns the request that leads to exactly the given config of a connector. There is none
// for a connector that Create has not made, or that was changed since as no request can.
func RequestOf(config map[string]string) (r Request, ok bool) {
	r = Request{
		Topic:       config["topics"],
		Name:        config["iceberg.tables"],
		Choices:     parseChoices(config[choicesSetting]).Choices,
		DeadLetters: config[deadLettersSetting],
	}
	if r.Mode == "" || r.Check() != nil {
		return Request{}, false
	}
	r.Tasks, _ = strconv.Atoi(config["tasks.max"]) // other text ends up in Settings
	r.IntervalMs, _ = strconv.ParseInt(config[intervalSetting], 10, 64)
	implied := r.config()
	r.Settings = maps.Clone(config)
	maps.DeleteFunc(r.Settings, func(name, value string) bool {
		usual, set := implied[name]
		return set && usual == value || name == choicesSetting
	})
	return r, r.Check() == nil && maps.Equal(r.config(), config)
}

// ConfigAfter returns the config that r gives the connector of a table which was made by before. What r
// leaves to the topic or to the worker stays as it is.
func (r Request) ConfigAfter(before Request) (map[string]string, error) {
	if r.Topic != before.Topic || r.changeRows(before.Choices) {
		return nil, errors.New("the topic, mode, key format, partitioning and id columns of a table cannot change; choose another name, or erase it with moldau table rm --purge")
	}
	if r.ValueFormat != "" && r.ValueFormat != before.ValueFormat {
		return nil, fmt.Errorf("it reads values as %s, and would fail on those as %s; once it has read the last of them, run moldau table rm, which keeps its rows, and apply again",
			before.ValueFormat, r.ValueFormat)
	}
	r.Choices = before.Choices
	r.IntervalMs = cmp.Or(r.IntervalMs, before.IntervalMs)
	config := r.config()
	if before.Settings[offsetResetSetting] == "earliest" {
		config[offsetResetSetting] = cmp.Or(config[offsetResetSetting], "earliest")
	}
	return config, nil
}
