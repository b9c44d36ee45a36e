package setup

import (
	"errors"
	"fmt"
	"maps"

	"github.com/moldau/moldau/connect"
)

var checkPrefix = Matching(`[a-zA-Z0-9._-]{1,120}`, "up to 120 letters, digits, dots, underscores and hyphens")

// FormerSettings are the names that Debezium 1 had for today's settings.
func (p Product) FormerSettings() connect.Settings {
	former := connect.Settings{{Name: "database.server.name", Doc: "The former name of `topic.prefix`, which takes precedence."}}
	for _, list := range p.formerLists() {
		former = append(former, connect.Setting{Name: list.former, Type: connect.SettingList, Check: checkPatterns, Doc: "The former name of `" + list.name + "`."})
	}
	return former
}

type formerList struct{ former, name string }

func (p Product) formerLists() (lists []formerList) {
	for _, kind := range []string{p.Container, "table", "column"} {
		lists = append(lists,
			formerList{former: kind + ".whitelist", name: kind + ".include.list"},
			formerList{former: kind + ".blacklist", name: kind + ".exclude.list"})
	}
	return lists
}

// WithCurrentNames returns a copy of c whose config has the values of former settings under today's names.
func (p Product) WithCurrentNames(c *connect.Connector) (*connect.Connector, error) {
	cfg := maps.Clone(c.Config)
	var errs []error
	for _, list := range p.formerLists() {
		switch former := cfg[list.former]; {
		case former == "":
		case cfg[list.name] == "":
			cfg[list.name] = former
		case cfg[list.name] != former:
			errs = append(errs, &connect.SettingError{Name: list.former, Err: fmt.Errorf("it is the former name of %s, which has another value; remove one", list.name)})
		}
	}
	switch name := cfg["database.server.name"]; {
	case cfg["topic.prefix"] != "":
	case name == "":
		errs = append(errs, &connect.SettingError{Name: "topic.prefix", Err: errors.New("it is required")})
	default:
		if err := checkPrefix(name); err != nil {
			errs = append(errs, &connect.SettingError{Name: "database.server.name", Err: err})
		}
		cfg["topic.prefix"] = name
	}
	current := *c
	current.Config = cfg
	return &current, errors.Join(errs...)
}
