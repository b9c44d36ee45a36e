package kafkakinds

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/base/units"
	"github.com/moldau/moldau/internal/client/admin"
)

const quotasSection = "quotas"

// Quotas is the section quotas.
var Quotas = apply.Kind[Quota]{
	Name:    quotasSection,
	Doc:     "Limits for users, client ids and addresses.",
	Prepare: (*Quota).prepare,
	Read:    readQuotas,
}

// A Quota is an element of Quotas.
type Quota struct {
	manifest.Position
	User     *string           `yaml:"user,omitempty" doc:"A user's name, or <default> for each user without a quota."`
	ClientID *string           `yaml:"client_id,omitempty" doc:"A client id, or <default>. It can be combined with user."`
	IP       *string           `yaml:"ip,omitempty" doc:"An address, or <default>."`
	Limits   map[string]string `yaml:"limits" doc:"All of its limits: producer_byte_rate, consumer_byte_rate, request_percentage, controller_mutation_rate, or connection_creation_rate for an ip. Byte rates take units, such as 10MB."`
}

const defaultEntity = "<default>"

// ID implements apply.Resource.
func (q Quota) ID() string { return q.entity().String() }

func (q *Quota) parts() map[string]**string {
	return map[string]**string{"user": &q.User, "client-id": &q.ClientID, "ip": &q.IP}
}

func (q Quota) entity() admin.QuotaEntity {
	entity := admin.QuotaEntity{}
	for kind, field := range q.parts() {
		if name := *field; name != nil && *name == defaultEntity {
			entity[kind] = nil
		} else if name != nil {
			entity[kind] = name
		}
	}
	return entity
}

// quotaOf returns false for an entity that a file cannot name, such as a user called <default>.
func quotaOf(live admin.Quota) (q Quota, ok bool) {
	for kind, field := range q.parts() {
		if name, has := live.Entity[kind]; has {
			*field = cmp.Or(name, new(defaultEntity))
		}
	}
	q.Limits = make(map[string]string)
	for name, limit := range live.Limits {
		q.Limits[name] = numberText(limit)
	}
	return q, q.entity().Includes(live.Entity)
}

func (q *Quota) prepare() error {
	if (q.IP == nil) == (q.User == nil && q.ClientID == nil) {
		return q.Errorf("a quota is either for an ip, or for a user, a client_id or both")
	}
	for _, name := range slices.Sorted(maps.Keys(q.Limits)) {
		limit, err := parseLimit(name, q.Limits[name])
		if err != nil {
			return q.Of("limits", name).Errorf("%s: %q: %w", name, q.Limits[name], err)
		}
		q.Limits[name] = numberText(limit)
	}
	return nil
}

func parseLimit(name, text string) (float64, error) {
	limit, err := strconv.ParseFloat(text, 64)
	if err != nil && strings.HasSuffix(name, "_byte_rate") {
		rate, err := units.ParseByteRate(text)
		return float64(rate), err
	}
	if err != nil || !(limit > 0) || math.IsInf(limit, 0) {
		return 0, errors.New("it must be a number above 0; to lift a limit, delete its line")
	}
	return limit, nil
}

type quotaState struct {
	c          *apply.Cluster
	quotas     map[string]Quota // by ID
	unnameable []string
}

func readQuotas(ctx context.Context, c *apply.Cluster, _ []Quota) (apply.State[Quota], error) {
	s := &quotaState{c: c, quotas: make(map[string]Quota)}
	all, err := admin.ListQuotas(ctx, c.Broker, nil)
	for _, live := range all {
		if q, ok := quotaOf(live); ok {
			s.quotas[q.ID()] = q
		} else {
			s.unnameable = append(s.unnameable, live.Entity.String())
		}
	}
	return s, err
}

func (s *quotaState) Export(r *apply.Reporter) (quotas []Quota) {
	for _, id := range s.unnameable {
		if r.InScope(id) {
			r.Incompletef("a file cannot name the quota whose entity is literally %s; remove it with moldau quota rm", id)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.quotas)) {
		if r.InScope(id) {
			quotas = append(quotas, s.quotas[id])
		}
	}
	return quotas
}

func (s *quotaState) Plan(p *apply.Planner, wanted []Quota) {
	for _, q := range wanted {
		s.planQuota(p, apply.SetQuotas, q)
	}
	for _, q := range s.Export(&p.Reporter) {
		if !s.c.Declares(quotasSection, q.ID()) {
			q.Limits = nil
			s.planQuota(p, apply.DeleteQuotas, q)
		}
	}
}

func (s *quotaState) planQuota(p *apply.Planner, stage apply.Stage, q Quota) {
	live := s.quotas[q.ID()].Limits
	change := apply.Change{Name: q.ID(), Action: actionOf(len(live), len(q.Limits)), Where: q.Position, Fields: apply.DiffFields(live, q.Limits)}
	if len(change.Fields) == 0 {
		return
	}
	if change.Action == apply.Create && (strings.Contains(q.ID(), "*") || strings.HasPrefix(q.ID(), "user=User:")) {
		change.Warning = "names are taken literally: write a user without User:, and " + defaultEntity + " in place of *"
	}
	limits := make(map[string]*float64)
	for _, f := range change.Fields {
		limits[f.Name] = nil
		if f.To != nil {
			limit, _ := strconv.ParseFloat(*f.To, 64) // prepare has written it
			limits[f.Name] = &limit
		}
	}
	p.Add(apply.Step{
		Stage:   stage,
		Changes: []apply.Change{change},
		Check:   func(ctx context.Context) error { return admin.ValidateQuota(ctx, s.c.Client, q.entity(), limits) },
		Do:      func(ctx context.Context) error { return admin.AlterQuota(ctx, s.c.Client, q.entity(), limits) },
	})
}
