package plugins

import (
	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/units"
)

// convertUnits replaces values such as 10s and 64MiB of the settings under prefix by plain numbers,
// if the setting is a number whose name ends in its unit. A value that cannot be converted is
// reported and removed, so that it is not reported again as a bad number.
func (ld *loading) convertUnits(prefix string, settings connect.Settings) (ok bool) {
	ok = true
	for _, s := range settings {
		name := prefix + s.Name
		value, set := ld.c.Config[name]
		if !set || s.Type != connect.SettingInt && s.Type != connect.SettingLong {
			continue
		}
		plain, err := units.OfName(name).Convert(value)
		if err != nil {
			ld.fail(name, "%q: %w", value, err)
			delete(ld.c.Config, name)
			ok = false
			continue
		}
		ld.c.Config[name] = plain
	}
	return ok
}
