package sqlsource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
	"github.com/moldau/moldau/connect/internal/jdbc"
	"github.com/moldau/moldau/connect/sqlsource/internal/db"
	"github.com/moldau/moldau/connect/sqlsource/internal/fields"
	"github.com/moldau/moldau/internal/connect/plugins"
)

func validate(ctx context.Context, connector *connect.Connector) error {
	c, err := loadConfig(connector)
	if err != nil {
		return err
	}
	var found findings.Findings
	if err := c.review(ctx, connector.Config, &found); errors.Is(err, jdbc.ErrLogin) {
		found.Reject("connection.password", "%w", err)
	} else if err != nil {
		found.Reject(jdbc.URLSetting, "%w", err)
	}
	for _, warning := range found.Warnings {
		connector.Logger.Warn(warning.Error())
	}
	return found.Err()
}

// review returns only the errors of the connection. With transforms, the topics are unknown.
func (c *config) review(ctx context.Context, raw connect.Config, found *findings.Findings) error {
	session, err := db.Open(ctx, c.Address, c.CallTimeout)
	if err != nil {
		return err
	}
	defer session.Close()
	tables, err := c.list(ctx, session, found)
	if err != nil {
		return err
	}
	var columns []string
	for _, t := range tables {
		if err := plugins.CheckTopic(c.topicPrefix + t.Name); err != nil && raw["transforms"] == "" {
			found.Reject("topic.prefix", "%s: %w; rename the topic with a RegexRouter, or leave the table out", title(t), err)
		}
		err := c.within(ctx, session, t, func(l *layout) error {
			c.reviewRisks(session.Server(), l, found)
			if len(l.order) == 0 && strings.EqualFold(raw["exactly.once.support"], "required") {
				found.Reject("exactly.once.support", "%s: a bulk poll resumes only by a table's primary key; add one, or use another mode", title(t))
			}
			columns = append(columns, c.reviewFields(l, found)...)
			return nil
		})
		if connect.IsRetriable(err) {
			return err
		}
		c.blame(t, err, found)
	}
	for _, p := range c.asText {
		if !p.matches(columns) {
			found.Warn(p.setting, "%q matches no column; write COLUMN or SCHEMA.TABLE.COLUMN", p.text)
		}
	}
	return nil
}

// blame gives the error of a table, if it has one, to the setting that can mend it.
func (c *config) blame(t db.Table, err error, found *findings.Findings) {
	switch e, ofSetting := errors.AsType[*connect.SettingError](err); {
	case err == nil:
	case ofSetting:
		found.Reject(e.Name, "%s: %w", title(t), e.Err)
	case c.query != "":
		found.Reject("query", "%w; it must be one SELECT that the user may run", err)
	default:
		found.Reject("table.whitelist", "%w; grant SELECT on it, or leave it out", err)
	}
}

// reviewFields returns the names of the columns.
func (c *config) reviewFields(l *layout, found *findings.Findings) (names []string) {
	options := c.fieldOptions(l.table)
	for _, column := range l.Columns {
		names = append(names, columnNames(l.table, column.Name)...)
		if loss := options.Cuts(column); loss != nil {
			found.Warn("timestamp.granularity", "%s, column %q: %w", title(l.table), column.Name, loss)
		}
	}
	return names
}

func (c *config) hasZoneOf(server db.Server) bool {
	return fields.ZoneOffset(server.Opened, c.fields.Zone) == server.ZoneOffset
}

// reviewRisks warns where waiting for open transactions is not enough.
func (c *config) reviewRisks(server db.Server, l *layout, found *findings.Findings) {
	if c.query != "" && !c.Postgres && server.ZoneOffset != 0 {
		found.Warn("query", "it runs in UTC, which is not the server's zone; if it uses the time of day, convert that with CONVERT_TZ")
	}
	if l.Filtered {
		found.Warn("connection.user", "%s: row-level security hides rows from the user; to read all, give it BYPASSRLS", title(l.table))
	}
	if c.bulk() {
		return
	}
	if innerLimit.MatchString(c.query) {
		found.Warn("query", "it has a LIMIT, which applies before a poll selects the new rows; remove it unless the rows beyond it are unwanted")
	}
	if l.order[0].kind == db.WallClock && !c.hasZoneOf(server) {
		found.Warn("db.timezone", "it is %s, but the server's clocks differ from UTC by %s; unless %s has its times in %[1]s, "+
			"they are shifted and rows can be late or missed", c.fields.Zone, server.ZoneOffset, title(l.table))
	}
	const bound = "so a row that commits more than %s (%d) after it got its %s can be missed"
	value := "number"
	if c.byTime {
		value = "timestamp"
	}
	if risk := c.columnRisk(l); risk != "" {
		found.Warn("mode", "%s: %s, "+bound, title(l.table), risk, delaySetting, c.delay.Milliseconds(), value)
	}
	blind := server.Blind
	if c.waitMax == 0 {
		blind = waitSetting + " is 0"
	}
	if blind != "" && !slices.ContainsFunc(found.Warnings, func(w error) bool { return strings.Contains(w.Error(), blind) }) {
		found.Warn("mode", "%s, "+bound, blind, delaySetting, c.delay.Milliseconds(), value)
	}
}

// columnRisk returns why the values that lead the order may not be given out in order, or "".
func (c *config) columnRisk(l *layout) string {
	for _, i := range l.order[0].columns {
		switch column := l.Columns[i]; {
		case column.Unordered:
			return fmt.Sprintf("the sequence of column %q does not count up in order (it needs CACHE 1 NO CYCLE)", column.Name)
		case column.Serial, column.Stamped:
		case !c.byTime && !column.Unique && l.table.Type == "TABLE":
			return fmt.Sprintf("column %q is not unique, and a later row may repeat a number", column.Name)
		default:
			return fmt.Sprintf("column %q may be set by the application instead of this server", column.Name)
		}
	}
	return ""
}
