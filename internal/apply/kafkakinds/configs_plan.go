package kafkakinds

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
)

// undeleteWindow is the config for how long deleted topics can be brought back.
const undeleteWindow = "delete.topic.retention.ms"

func (s *configState) Plan(p *apply.Planner, wanted []ConfigSet) {
	sets := slices.Clone(wanted)
	for _, pruned := range s.undeclared(&p.Reporter) {
		pruned.Configs = nil
		sets = append(sets, pruned)
	}
	slices.SortStableFunc(sets, func(a, b ConfigSet) int { return s.turn(a) - s.turn(b) })
	for _, set := range sets {
		p.Refuse(s.planSet(p, set))
	}
}

// turn has a broker get its own retention before the cluster's changes, and give it up afterwards.
func (s *configState) turn(set ConfigSet) int {
	if set.resource().Kind == admin.ClusterResource {
		return 0
	}
	for _, f := range apply.DiffFields(s.live[set.resource()].Values, set.Configs) {
		if f.To == nil && isRetentionDefault(f.Name) {
			return 1
		}
	}
	return -1
}

func (s *configState) planSet(p *apply.Planner, set ConfigSet) error {
	r := set.resource()
	live := s.live[r]
	if live.Err != nil {
		return set.Errorf("%w", live.Err)
	}
	values, err := s.resolve(set, live)
	if err != nil {
		return err
	}
	current := managedValues(s.c, r.Kind, live, set.Configs)
	fields := diffValues(live.Types, current, values)
	if len(fields) == 0 {
		return nil
	}
	change := apply.Change{Name: set.ID(), Action: apply.Rewrite, Where: set.Position, Loss: s.loss(r, fields)}
	for _, f := range fields {
		if f.To == nil || !slices.Contains(live.Sensitive, f.Name) {
			change.Action = actionOf(len(current), len(values))
		}
		if s.isSecret(set, f.Name) || apply.IsReference(set.Configs[f.Name]) {
			f = hide(f)
		}
		change.Fields = append(change.Fields, f)
	}
	stage := apply.SetGroups
	if ofBrokers(r) {
		change.Warning = s.unknownSettings(fields)
		stage = apply.SetDefaults
	}
	p.Add(alterStep(s.c, stage, r, change, fields))
	return nil
}

// unknownSettings warns of misspellings, which Apache Kafka stores in case a plugin reads them.
func (s *configState) unknownSettings(fields []apply.Field) string {
	var unknown []string
	for _, f := range fields {
		known := slices.ContainsFunc(s.settings, func(c admin.DocumentedConfig) bool { return c.Name == f.Name })
		// Brokers list those of listeners and throttles only once they are set.
		if f.From == nil && !known && !strings.HasPrefix(f.Name, "listener.name.") && !isOperational(admin.BrokerResource, f.Name) {
			unknown = append(unknown, f.Name)
		}
	}
	if len(unknown) == 0 {
		return ""
	}
	return "the brokers list no setting " + prose.FirstNames(unknown) + "; check the spelling"
}

// resolve returns the values to send. A secret that is to be kept gets its live value.
func (s *configState) resolve(set ConfigSet, live admin.Overrides) (_ map[string]string, err error) {
	values := make(map[string]string)
	for _, name := range slices.Sorted(maps.Keys(set.Configs)) {
		at := set.Of("configs", name)
		if owner := s.c.ConfigOwner(set.resource().Kind, name); owner != "" {
			return nil, at.Errorf("%s belongs in the section %s; move it there", name, owner)
		}
		value, exists := live.Values[name]
		if exists && s.c.KeepSecrets && (s.isSecret(set, name) || apply.IsReference(set.Configs[name])) {
			values[name] = value
		} else if values[name], err = s.c.Secrets.Resolve(set.Configs[name]); err != nil {
			return nil, at.Errorf("%s: %w", name, err)
		}
	}
	return values, nil
}

func hide(f apply.Field) apply.Field {
	if f.From != nil {
		f.From = new(apply.Hidden)
	}
	if f.To != nil {
		f.To = new(apply.Hidden)
	}
	return f
}

// loss says which records a change of the cluster's or a broker's configs deletes.
func (s *configState) loss(r admin.Resource, fields []apply.Field) string {
	var losses []string
	if s.topics != nil && changesRetention(fields) {
		losses = s.lossesOfHeirs(slices.DeleteFunc(slices.Clone(s.defaults), func(d defaults) bool {
			return r.Kind == admin.BrokerResource && d.broker != r.Name
		}))
	}
	for _, f := range fields {
		if f.Name == undeleteWindow && s.shortensUndelete() {
			losses = append(losses, "a shorter "+undeleteWindow+" erases deleted topics that can still be brought back")
		}
	}
	return strings.Join(losses, "; ")
}

func (s *configState) lossesOfHeirs(brokers []defaults) (losses []string) {
	declared := make(map[string]manifest.Configs)
	for _, t := range apply.Declared[Topic](s.c) {
		declared[t.Name] = t.Configs
	}
	affected := make(map[string][]string) // topics by loss
	for _, name := range slices.Sorted(maps.Keys(s.topics.topics)) {
		live := s.topics.topics[name].Values
		wanted, ok := declared[name]
		if !ok {
			wanted = live
		}
		if loss := lossByDefaults(live, wanted, brokers); loss != "" {
			affected[loss] = append(affected[loss], name)
		}
	}
	for _, loss := range slices.Sorted(maps.Keys(affected)) {
		losses = append(losses, fmt.Sprintf("%s, in %s", loss, prose.FirstNames(affected[loss])))
	}
	if unseen := s.topics.unseen(func(...string) bool { return true }); unseen != "" {
		losses = append(losses, unseen+", which may inherit the change")
	}
	return losses
}

func (s *configState) shortensUndelete() bool {
	return slices.ContainsFunc(s.defaults, func(d defaults) bool {
		before, _ := strconv.ParseInt(strings.TrimSpace(d.before[undeleteWindow]), 10, 64) // Kafka has none
		after, _ := strconv.ParseInt(strings.TrimSpace(d.after[undeleteWindow]), 10, 64)
		return after < before
	})
}
