package jdbc

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
)

const (
	postgresDialect = "PostgreSqlDatabaseDialect"
	mysqlDialect    = "MySqlDatabaseDialect"
)

// Settings are those that [ParseAddress] reads.
var Settings = connect.Settings{
	{Name: URLSetting, Required: true, Doc: "`jdbc:postgresql://HOST:PORT/DATABASE`, or the same with `mysql` or `mariadb`."},
	{Name: "connection.user", Doc: "The user. It is required, here or in the URL."},
	{Name: "connection.password", Type: connect.SettingPassword, Doc: "The user's password."},
	{Name: "connection.*", Doc: "Further parameters of the URL."},
	{Name: "dialect.name", OneOf: []string{postgresDialect, mysqlDialect}, Doc: "If it is set, it must agree with the URL."},
}

// Zone returns the zone that db.timezone names.
func Zone(raw connect.Config) (*time.Location, error) {
	zone, err := time.LoadLocation(raw["db.timezone"])
	if err != nil || zone == time.Local {
		return nil, &connect.SettingError{Name: "db.timezone", Err: fmt.Errorf("%q is not a known time zone; use a name such as UTC or Europe/Prague", raw["db.timezone"])}
	}
	return zone, nil
}

// CheckUnsupported refuses each of some settings unless it has only the values that are listed for it.
func CheckUnsupported(raw connect.Config, unsupported map[string][]string) error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(unsupported)) {
		for _, value := range raw.List(name) {
			if !slices.ContainsFunc(unsupported[name], func(allowed string) bool { return strings.EqualFold(allowed, value) }) {
				errs = append(errs, &connect.SettingError{Name: name, Err: fmt.Errorf("%q is not supported by this connector; remove the setting", value)})
			}
		}
	}
	return errors.Join(errs...)
}
