package sqlsource

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
	"github.com/moldau/moldau/connect/internal/jdbc"
	"github.com/moldau/moldau/connect/sqlsource/internal/fields"
	"github.com/moldau/moldau/internal/connect/plugins"
)

type config struct {
	*jdbc.Address
	selection
	byTime, byNumber           bool // neither in bulk mode
	timeColumns, numberColumns columnChoice
	query, suffix, topicPrefix string
	initial                    *int64
	refuseNullable             bool
	tolerateMissed             bool
	batchRows                  int
	fields                     fields.Options // without AsText
	asText                     patterns

	pollInterval, listInterval, delay time.Duration
	auditInterval, waitMax            time.Duration // negative for none
	stallTimeout                      time.Duration
}

func (c *config) bulk() bool { return !c.byTime && !c.byNumber }

func settingError(name, format string, args ...any) error {
	return &connect.SettingError{Name: name, Err: fmt.Errorf(format, args...)}
}

// loadConfig parses a connector's config, and reads the files that it names.
func loadConfig(connector *connect.Connector) (*config, error) {
	raw := connector.Config
	address, err := jdbc.ParseAddress(raw)
	if err != nil {
		return nil, err
	}
	var found findings.Findings
	c := &config{
		Address:        address,
		selection:      parseSelection(raw, address, &found),
		byTime:         strings.Contains(raw["mode"], "timestamp"),
		byNumber:       strings.Contains(raw["mode"], "incrementing"),
		timeColumns:    parseColumnChoice(raw, timestampSetting, "timestamp.columns.mapping", &found),
		numberColumns:  parseColumnChoice(raw, incrementingSetting, "incrementing.column.mapping", &found),
		topicPrefix:    raw["topic.prefix"],
		refuseNullable: raw.Bool("validate.non.null"),
		tolerateMissed: strings.EqualFold(raw[plugins.MissedRecordsSetting], "warn"),
		batchRows:      raw.Int("batch.max.rows"),
		asText:         parsePatterns(raw, asTextSetting, &found),
		pollInterval:   raw.Millis("poll.interval.ms"),
		listInterval:   raw.Millis("table.poll.interval.ms"),
		delay:          raw.Millis(delaySetting),
		auditInterval:  raw.Millis("audit.interval.ms"),
		waitMax:        raw.Millis(waitSetting),
		stallTimeout:   cmp.Or(raw.Millis("errors.stall.timeout.ms"), time.Minute),
	}
	if raw["timestamp.initial"] != "" && c.byTime {
		c.initial = new(raw.Int64("timestamp.initial"))
	}
	if c.byTime && len(c.timeColumns.names)+len(c.timeColumns.rules) == 0 {
		found.Reject(timestampSetting, "mode %s needs it", raw["mode"])
	}
	c.parseQuery(raw, &found)
	return c, errors.Join(found.Err(), c.parseFields(raw), jdbc.CheckUnsupported(raw, unsupported), c.LoadFiles(connector))
}

func (c *config) parseFields(raw connect.Config) (err error) {
	numeric := "none"
	if raw.Bool("numeric.precision.mapping") {
		numeric = "precision_only"
	}
	c.fields = fields.Options{Numeric: cmp.Or(raw["numeric.mapping"], numeric), Granularity: raw["timestamp.granularity"], NullZeros: c.NullZeroDates}
	c.fields.Zone, err = jdbc.Zone(raw)
	return err
}

var (
	limitClause = regexp.MustCompile(`(?i)^(LIMIT\s+\d+|FETCH\s+(FIRST|NEXT)\s+\d+\s+ROWS?\s+ONLY)$`)
	// outerLimit matches a limit on a whole query. innerLimit leaves out that of one row, which lookups have.
	outerLimit = regexp.MustCompile(`(?i)\b(LIMIT|FETCH\s+(FIRST|NEXT))\s+\d[\w\s,]*(--.*)?$`)
	innerLimit = regexp.MustCompile(`(?i)\b(LIMIT|FETCH\s+(FIRST|NEXT))\s+([2-9]|\d[\d,])`)
)

func (c *config) parseQuery(raw connect.Config, found *findings.Findings) {
	const end = "; \t\r\n"
	c.query = strings.TrimRight(cmp.Or(raw["query"], raw["query.masked"]), end)
	c.suffix = strings.TrimRight(raw["query.suffix"], end)
	if c.suffix != "" && !c.bulk() && !limitClause.MatchString(c.suffix) {
		found.Reject("query.suffix", "it could change the order in which mode %s reads; remove it, and put conditions into query", raw["mode"])
	}
	switch {
	case c.query == "":
	case raw["query"] != "" && raw["query.masked"] != "":
		found.Reject("query.masked", "query is set too; set only one of them")
	case !c.bulk() && outerLimit.MatchString(c.query):
		found.Reject("query", "no poll would get past its LIMIT; remove that, since rows are streamed in batches of batch.max.rows")
	case len(c.included)+len(c.excluded) > 0:
		found.Reject("query", "a connector reads a query or tables; remove the query or the lists of tables")
	case len(c.timeColumns.rules)+len(c.numberColumns.rules) > 0:
		found.Reject("query", "the mappings of columns are for tables; use %s and %s", timestampSetting, incrementingSetting)
	case c.topicPrefix == "":
		found.Reject("topic.prefix", "a query needs it as the name of its topic")
	}
}

// A columnChoice names the columns by which tables are polled: the same for all, or by rules.
type columnChoice struct {
	setting string
	names   []string
	rules   []columnRule
}

type columnRule struct {
	tables pattern
	names  []string
}

func parseColumnChoice(raw connect.Config, plain, mapping string, found *findings.Findings) columnChoice {
	c := columnChoice{setting: plain, names: raw.List(plain)}
	for _, rule := range raw.List(mapping) {
		colon := strings.LastIndex(rule, ":")
		if colon < 0 {
			found.Reject(mapping, "%q names no column; write REGEX:COLUMN", rule)
			continue
		}
		c.setting = mapping
		c.rules = append(c.rules, columnRule{tables: compile(mapping, rule[:colon], found), names: strings.Split(strings.Trim(rule[colon+1:], "[] "), "|")})
	}
	if len(c.names) > 0 && len(c.rules) > 0 {
		found.Reject(mapping, "%s is set too; set only one of them", plain)
	}
	return c
}

// of returns the columns for the table that has these names.
func (c columnChoice) of(table []string) ([]string, error) {
	names, matches := c.names, 0
	for _, rule := range c.rules {
		if rule.tables.matches(table) {
			names = rule.names
			matches++
		}
	}
	if len(c.rules) > 0 && matches != 1 {
		return nil, settingError(c.setting, "%d rules match the table; make exactly one match", matches)
	}
	return names, nil
}
