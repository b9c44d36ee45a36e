package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/jdbc"
)

func validate(ctx context.Context, connector *connect.Connector) error {
	c, err := loadConfig(connector)
	if err != nil {
		return err
	}
	warnOfDebeziumSettings(connector)
	db, err := c.open(ctx)
	if errors.Is(err, jdbc.ErrLogin) {
		return settingError("connection.password", "%w; check connection.user and connection.password, and that the user may connect to this database from the worker's host", err)
	} else if err != nil {
		return settingError(urlSetting, "%w; check the host, the port and the database, and that the server is running", err)
	}
	defer db.close()
	tables := &catalog{config: c, db: db, logger: connector.Logger}
	var errs []error
	if err := tables.checkOffsetsTable(ctx, connector); err != nil {
		errs = append(errs, &connect.SettingError{Name: offsetsSetting, Err: err})
	}
	topics := c.knownTopics(connector.Config)
	for _, topic := range topics {
		if err := tables.checkTable(ctx, topic); err != nil {
			errs = append(errs, &connect.SettingError{Name: tableSetting, Err: err})
		}
	}
	if err := tables.checkFolds(topics); err != nil {
		errs = append(errs, &connect.SettingError{Name: tableSetting, Err: err})
	}
	if err := tables.checkReplica(ctx, topics); err != nil {
		errs = append(errs, &connect.SettingError{Name: constraintsSetting, Err: err})
	}
	return errors.Join(errs...)
}

// checkFolds finds two topics whose names become that of one table.
func (c *catalog) checkFolds(topics []string) error {
	byTable := map[string]target{}
	for _, topic := range topics {
		name, err := c.tableFor(topic)
		if err != nil {
			continue // checkTable reports it
		}
		t := c.targetOf(name, destination{topic: topic})
		if err := checkFold(t, byTable[t.Table]); err != nil {
			return err
		}
		byTable[t.Table] = t
	}
	return nil
}

// checkReplica says what will become of foreign keys and triggers. Unless the config asks for a
// replica, that depends on the records, so a config that looks like a copy's only gets warnings.
func (c *catalog) checkReplica(ctx context.Context, topics []string) error {
	demanded := c.constraints == "replica"
	if !demanded && (c.constraints == "enforce" || c.keyMode != "record_key" || !c.deletes) {
		return nil
	}
	grant, err := c.db.replicaGrant(ctx)
	if err != nil {
		return err
	}
	if grant != "" && demanded {
		return replicaDenied(grant)
	}
	if grant != "" {
		return c.warnOfGrant(ctx, topics, grant)
	}
	for _, t := range c.existing(ctx, topics) {
		_, warning, err := chooseRole(t, "", demanded, false)
		switch {
		case err != nil && demanded:
			return err
		case err != nil:
			c.logger.Warn("if the records are change events: " + err.Error())
		case warning != "":
			c.logger.Warn(warning)
		}
	}
	return nil
}

// existing returns the tables of some topics, without those that checkTable finds fault with.
func (c *catalog) existing(ctx context.Context, topics []string) (tables []*table) {
	for _, topic := range topics {
		name, err := c.tableFor(topic)
		if err != nil {
			continue
		}
		if t, err := c.db.describe(ctx, name); t != nil && err == nil {
			tables = append(tables, t)
		}
	}
	return tables
}

// warnOfGrant is for PostgreSQL, where a foreign key is a trigger too. If the tables are not known,
// it looks at all that the user may write to.
func (c *catalog) warnOfGrant(ctx context.Context, topics []string, grant string) error {
	rows, err := c.db.query(ctx, `SELECT DISTINCT coalesce(conname, tgname), relname FROM pg_trigger
		JOIN pg_class r ON r.oid = tgrelid LEFT JOIN pg_constraint c ON c.oid = tgconstraint
		WHERE tgenabled = 'O' AND has_table_privilege(tgrelid, 'INSERT') ORDER BY 1, 2`)
	if err != nil {
		return err
	}
	tables := c.existing(ctx, topics)
	var found []string
	for _, row := range rows {
		if topics == nil || slices.ContainsFunc(tables, func(t *table) bool { return t.name.name == row[1] }) {
			found = append(found, row[0])
		}
	}
	if len(found) > 0 {
		c.logger.Warn(fmt.Sprintf("a copy of change events must turn off foreign keys and triggers (%s), and user %q may not; "+
			"set %s=enforce to keep them, or as a superuser, run: %s", names(slices.Compact(found)), c.User, constraintsSetting, grant))
	}
	return nil
}

// knownTopics returns a topic for each table that the config alone determines.
func (c *config) knownTopics(raw connect.Config) []string {
	if c.sourceNames {
		return nil
	}
	if !strings.Contains(c.tableFormat.schema+c.tableFormat.name, topicVariable) {
		return []string{""}
	}
	for _, alias := range raw.List("transforms") {
		class := raw["transforms."+alias+".type"]
		if !slices.ContainsFunc(keepTopic, func(name string) bool { return strings.Contains(class, name) }) {
			return nil
		}
	}
	return raw.List("topics")
}

// keepTopic has transforms that are known to leave a record's topic as it is.
var keepTopic = []string{"Cast", "ExtractField", "Filter", "Flatten", "HoistField", "InsertField", "MaskField", "ReplaceField", "TimestampConverter", "ValueToKey"}

func (c *catalog) checkOffsetsTable(ctx context.Context, connector *connect.Connector) error {
	t, err := c.db.describe(ctx, c.offsetsTable)
	if err != nil {
		return err
	}
	if t == nil {
		if err := c.checkPrivileges(ctx, newTable(c.dialect, c.offsetsTable), "CREATE"); err != nil {
			return fmt.Errorf("%w; or grant SELECT, INSERT and UPDATE on the table after: %s", err, c.createStatement(c.offsetsTable, offsetsColumns(c.dialect)))
		}
		warnIfUnproven(ctx, connector)
		return nil
	}
	for _, name := range []string{"connector", "topic", "topic_partition", "next_offset", "owner", "format_version"} {
		if t.column(name) == nil {
			return fmt.Errorf("table %s has no column %s, so it is not an offsets table; choose another name", t.quoted, name)
		}
	}
	if err := c.checkPrivileges(ctx, t, "SELECT", "INSERT", "UPDATE"); err != nil {
		return err
	}
	o := newOffsets(c.config, connector.Name)
	if o.stateless = t.column("state") == nil; o.stateless && c.checkPrivileges(ctx, t, "ALTER") != nil {
		c.logger.Warn(o.statelessWarning())
	}
	rows, err := o.all(ctx, c.db)
	if err == nil && len(rows) == 0 {
		warnIfUnproven(ctx, connector)
	}
	return err
}

// warnIfUnproven is for a connector that has no row in the offsets table. If the group's offsets
// cannot be read, the task reports that.
func warnIfUnproven(ctx context.Context, connector *connect.Connector) {
	if committed, _ := groupOffsets(ctx, connector); len(committed) > 0 {
		connector.Logger.Warn(unprovenWarning)
	}
}

func (c *catalog) checkTable(ctx context.Context, topic string) error {
	name, err := c.tableFor(topic)
	if err != nil {
		return err
	}
	t, err := c.db.describe(ctx, name)
	switch {
	case err != nil:
		return err
	case t == nil && !c.create:
		return c.missingTable(name)
	case t == nil:
		return c.checkPrivileges(ctx, newTable(c.dialect, name), "CREATE")
	}
	if err := c.checkPrivileges(ctx, t, c.privileges()...); err != nil {
		return err
	}
	var key []*column
	for _, field := range c.keyFields {
		if key = append(key, t.column(field)); t.column(field) == nil {
			return fmt.Errorf("table %s has no column for field %q of the key; add it, or correct pk.fields", t.quoted, field)
		}
	}
	if len(key) > 0 && (c.mode != opInsert || c.deletes) {
		return t.checkKey(key)
	}
	return nil
}

// privileges returns those that the config needs on a table that exists.
func (c *config) privileges() (needed []string) {
	for privilege, need := range map[string]bool{
		"SELECT": c.mode != opInsert || c.deletes, "INSERT": c.mode != opUpdate, "UPDATE": c.mode != opInsert,
		"DELETE": c.deletes || c.truncates, "ALTER": c.evolve,
	} {
		if need {
			needed = append(needed, privilege)
		}
	}
	slices.Sort(needed)
	return needed
}

func (c *catalog) checkPrivileges(ctx context.Context, t *table, privileges ...string) error {
	var grants []string
	for _, privilege := range privileges {
		grant, err := c.db.missingGrant(ctx, t, privilege)
		if err != nil {
			return fmt.Errorf("checking the %s privilege on table %s: %w", privilege, t.quoted, err)
		}
		if grant != "" {
			grants = append(grants, grant)
		}
	}
	if len(grants) > 0 {
		return fmt.Errorf("user %q lacks a privilege for table %s; run: %s", c.User, t.quoted, strings.Join(grants, "; "))
	}
	return nil
}
