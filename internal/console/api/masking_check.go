package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/internal/console/mask"
)

// A check looks for the targets of a rule in the newest records of some of its topics.
const (
	sampleTopicsMax  = 50
	sampleRecordsMax = 200
)

func (a *API) maskingRoutes() {
	op := operation{method: http.MethodGet, path: "/masking", id: "checkMasking", tag: "Security", summary: "List the masking rules, and check them against the cluster"}
	route(a, op, a.checkMasking)
}

type maskingReport struct {
	Rules    []maskingRule `json:"rules"`
	Findings []string      `json:"findings" doc:"What matches nothing that the caller can see, and who can read around the console. Each starts with a file and a line."`
	Partial
}

type maskingRule struct {
	Where  string   `json:"where" doc:"FILE:LINE"`
	Topics []string `json:"topics" doc:"The patterns."`
	Masks  []string `json:"masks"`
	For    []string `json:"for" doc:"Empty for everyone."`
	Except []string `json:"except"`
}

// CheckMasking returns the findings and the warnings of the route /masking for the caller of ctx.
func (a *API) CheckMasking(ctx context.Context) (findings []string, err error) {
	c, err := a.acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer a.clients.release(c)
	if err := c.survey(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	report, err := a.checkMasking(ctx, c, nil)
	if err != nil {
		return nil, err
	}
	return append(report.Findings, report.Warnings...), nil
}

func (a *API) checkMasking(ctx context.Context, c *call, _ *struct{}) (*maskingReport, error) {
	report := &maskingReport{Rules: []maskingRule{}, Findings: []string{}, Partial: c.partial()}
	if a.cfg.Masking == nil {
		return report, nil
	}
	slot, err := a.records.scans.Take(ctx, 1)
	if err != nil {
		return nil, err
	}
	defer slot.Release()
	check := &maskingCheck{call: c}
	if err := check.load(ctx); err != nil {
		return nil, err
	}
	for _, rule := range a.cfg.Masking.All {
		report.Rules = append(report.Rules, describeRule(rule))
		topics := check.topicsOf(rule)
		if len(topics) > 0 {
			check.targets(ctx, rule, topics)
			check.readers(rule, topics)
		}
		check.principals(rule)
	}
	report.Findings, report.Partial = orEmpty(check.findings), c.partial(check.errs...)
	return report, nil
}

func describeRule(rule *mask.Rule) maskingRule {
	texts := func(entries []mask.Entry) []string {
		all := []string{}
		for _, e := range entries {
			all = append(all, e.Text)
		}
		return all
	}
	described := maskingRule{Where: rule.Where, Masks: mask.Policy{rule}.Targets(), For: texts(rule.For), Except: texts(rule.Except)}
	for _, pattern := range rule.Topics {
		described.Topics = append(described.Topics, pattern.Text)
	}
	return described
}

// A maskingCheck compares rules with what one caller can see of the cluster.
type maskingCheck struct {
	call    *call
	topics  []string // sorted
	users   kadm.DescribedUserSCRAMs
	acls    kadm.DescribedACLs // those that allow something on topics
	aclsOff bool

	findings []string
	errs     []error
}

func (m *maskingCheck) report(where, format string, args ...any) {
	m.findings = append(m.findings, where+": "+fmt.Sprintf(format, args...))
}

// load fails for a caller who may not list ACLs, to whom the rules' principals are not shown either.
func (m *maskingCheck) load(ctx context.Context) error {
	client := kadm.NewClient(m.call.client)
	filter := kadm.NewACLs().Topics().ResourcePatternType(kadm.ACLPatternAny).Allow().AllowHosts().Operations(kadm.OpAny)
	results, err := client.DescribeACLs(ctx, filter)
	for _, result := range results {
		m.acls, err = append(m.acls, result.Described...), errors.Join(err, result.Err)
	}
	switch m.aclsOff = errors.Is(err, kerr.SecurityDisabled); {
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return statusErrorf(http.StatusForbidden, "checking the masking rules needs DESCRIBE on the cluster")
	case err != nil && !m.aclsOff:
		return fmt.Errorf("reading the ACLs: %w", err)
	}
	if m.users, err = client.DescribeUserSCRAMs(ctx); err != nil {
		m.errs = append(m.errs, fmt.Errorf("the users were not checked: %w", err))
	}
	topics, err := fetchAllTopics(ctx, m.call)
	for _, t := range topics {
		m.topics = append(m.topics, admin.TopicName(t))
	}
	slices.Sort(m.topics)
	return err
}

func (m *maskingCheck) topicsOf(rule *mask.Rule) []string {
	for _, pattern := range rule.Topics {
		if !slices.ContainsFunc(m.topics, pattern.Matches) {
			m.report(pattern.Where, "no topic matches %q", pattern.Text)
		}
	}
	return slices.DeleteFunc(slices.Clone(m.topics), func(topic string) bool { return !rule.Covers(topic) })
}

func (m *maskingCheck) targets(ctx context.Context, rule *mask.Rule, topics []string) {
	s := &sample{missing: slices.Clone(rule.Targets)}
	topics = topics[:min(len(topics), sampleTopicsMax)]
	for _, topic := range topics {
		if err := s.read(ctx, m.call, topic); err != nil {
			m.errs = append(m.errs, fmt.Errorf("%s: topic %q was not checked: %w", rule.Where, topic, err))
		}
		if len(s.missing) == 0 || ctx.Err() != nil {
			return
		}
	}
	for _, t := range s.missing {
		m.report(t.Where, "%s was not found in the newest %s of %s", t.Text, prose.Count(s.records, "record"), prose.FirstNames(topics))
	}
}

// A sample reads records without a lens. All that it keeps of them is which targets occur.
type sample struct {
	missing []mask.Target
	records int
}

func (s *sample) read(ctx context.Context, c *call, topic string) error {
	const recordBytesMax = 256 << 10 // its tree does not count in the memory budget
	scan, err := c.recordCluster().Open(ctx, records.Query{
		Topic: topic, Partition: admin.AllPartitions, From: admin.Position{Kind: admin.BeforeEnd}, Backward: true, Limit: sampleRecordsMax,
	})
	if err != nil {
		return err
	}
	defer scan.Close()
	for decoder := c.recordDecoder(); len(s.missing) > 0; {
		r, err := scan.Next(ctx)
		if r == nil {
			return err
		}
		decoded, _ := decoder.Record(ctx, r, records.Key, records.Value) // the error could quote the record
		if records.Size(decoded) <= recordBytesMax {
			s.missing = slices.DeleteFunc(s.missing, func(t mask.Target) bool { return t.Occurs(decoded) })
			s.records++
		}
	}
	return nil
}

// principals finds the misspelt names in for, whose owners would see everything.
func (m *maskingCheck) principals(rule *mask.Rule) {
	for _, e := range rule.For {
		name, isUser := strings.CutPrefix(e.Text, mask.UserPrefix)
		_, hasPassword := m.users[name]
		hasACL := slices.ContainsFunc(m.acls, func(acl kadm.DescribedACL) bool { return acl.Principal == e.Text })
		if isUser && !hasPassword && !hasACL {
			m.report(e.Where, "%s has neither a SCRAM password nor an ACL for a topic; check the name", e.Text)
		}
	}
}

// readers finds the masked users whom the ACLs let read with a Kafka client of their own.
func (m *maskingCheck) readers(rule *mask.Rule, topics []string) {
	if m.aclsOff {
		m.report(rule.Where, "the brokers check no ACLs, so whoever reaches them can read %s unmasked", prose.FirstNames(topics))
	}
	var readers []string
	for _, acl := range m.acls {
		user := strings.TrimSuffix(strings.TrimPrefix(acl.Principal, mask.UserPrefix), "*") // "" is anybody
		if acl.Host == "*" && rule.AppliesTo(mask.Viewer{User: user}) && allowsReading(acl, topics) {
			readers = append(readers, acl.Principal)
		}
	}
	if slices.Sort(readers); len(readers) > 0 {
		m.report(rule.Where, "an ACL lets %s read from any host, and so unmasked with a Kafka client; "+
			"allow people only the console's host, and list applications in except", prose.FirstNames(slices.Compact(readers)))
	}
}

func allowsReading(acl kadm.DescribedACL, topics []string) bool {
	return (acl.Operation == kadm.OpRead || acl.Operation == kadm.OpAll) && slices.ContainsFunc(topics, func(topic string) bool {
		if acl.Pattern == kmsg.ACLResourcePatternTypePrefixed {
			return strings.HasPrefix(topic, acl.Name)
		}
		return acl.Name == topic || acl.Name == "*"
	})
}
