package sqlsink

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
)

// A role says how a change meets the constraints and triggers of its table.
type role int

const (
	// roleWriter is that of any application: all of them apply.
	roleWriter role = iota
	// roleCopy is for changes that the source has already checked, and that arrive in another order. A
	// row that conflicts with another one waits.
	roleCopy
	// roleReplica also turns off foreign keys and, on PostgreSQL, triggers and rules.
	roleReplica
)

const constraintsSetting = "constraints.mode"

// copies reports whether the record in s.row is a change to a copy.
func (s *sink) copies(r *connect.Record) bool {
	if s.row.event {
		s.eventTopics[r.Origin.Topic] = true
	}
	tombstone := r.Value.Value == nil
	return s.row.event || tombstone && s.eventTopics[r.Origin.Topic]
}

// roleFor returns the role of a change. copied says whether it comes from a change event.
func (s *sink) roleFor(ctx context.Context, t *table, copied bool) (role, error) {
	if s.constraints == "enforce" || s.constraints == "auto" && !copied {
		return roleWriter, nil
	}
	if t.copyRole == nil {
		grant, err := s.db.replicaGrant(ctx)
		if err != nil {
			return 0, err
		}
		chosen, warning, err := chooseRole(t, grant, s.constraints == "replica", s.inherited)
		if err != nil {
			return 0, err
		}
		if warning != "" {
			s.logOnce(ctx, slog.LevelWarn, warning)
		}
		t.copyRole = &chosen
	}
	return *t.copyRole, nil
}

// chooseRole returns the role for the changes to a copy. grant is as replicaGrant returns it. demanded
// says that the config asks for a replica, and inherited that the connector has been firing triggers.
func chooseRole(t *table, grant string, demanded, inherited bool) (_ role, warning string, _ error) {
	effects := names(slices.Concat(t.triggers, t.cascades))
	keeps := inherited && !demanded
	switch {
	case t.restricted && keeps:
		return roleWriter, restriction(t).Error(), nil
	case t.restricted:
		return 0, "", restriction(t)
	case keeps && (grant != "" && effects != "" || len(t.triggers) > 0 && t.dialect == postgresDialect):
		return roleWriter, fmt.Sprintf("table %s has %s, which can make a copy differ from its source; they stay in force, as they were for this connector before; "+
			"set %s to replica to turn them off, or to enforce to keep them", t.quoted, effects, constraintsSetting), nil
	case grant != "" && demanded:
		return 0, "", replicaDenied(grant)
	case grant != "" && effects != "":
		return 0, "", fmt.Errorf("table %s has %s, which can make a copy differ from its source, and the user may not turn them off; "+
			"set %s=enforce to keep them, or as a superuser, run: %s", t.quoted, effects, constraintsSetting, grant)
	case grant != "":
		return roleCopy, "", nil
	case len(t.triggers) > 0 && t.dialect == mysqlDialect:
		return roleReplica, fmt.Sprintf("table %s has %s, which MySQL cannot turn off, and which can make a copy differ from its source; drop them there", t.quoted, names(t.triggers)), nil
	case len(t.triggers) > 0 && !demanded:
		return roleReplica, fmt.Sprintf("change events do not fire %s of table %s; use ALTER TABLE ENABLE ALWAYS TRIGGER for one that should fire, "+
			"or set %s to replica or enforce", names(t.triggers), t.quoted, constraintsSetting), nil
	}
	return roleReplica, "", nil
}

func replicaDenied(grant string) error {
	return fmt.Errorf("the user may not turn off foreign keys and triggers; as a superuser, run: %s", grant)
}

func restriction(t *table) error {
	return fmt.Errorf("row security can hide rows of table %s from the user, and their changes would be lost; make the user its owner, "+
		"give the user BYPASSRLS, or set %s=enforce", t.quoted, constraintsSetting)
}

// names lists the first few of some names.
func names(all []string) string {
	if len(all) > 3 {
		return fmt.Sprintf("%s and %d more", strings.Join(all[:3], ", "), len(all)-3)
	}
	return strings.Join(all, ", ")
}

// foreignKeyFailure turns a copy's violation of a foreign key into a failure of the task. The
// record is not at fault, so it must not become a dead letter.
func (s *sink) foreignKeyFailure(ctx context.Context, violation error) error {
	grant, err := s.db.replicaGrant(ctx)
	if err != nil {
		return err
	}
	return fmt.Errorf("%s; the events of different tables arrive in any order, so a copy must turn off foreign keys; as a superuser, run: %s", violation, grant)
}
