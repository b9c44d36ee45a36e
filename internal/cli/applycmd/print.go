package applycmd

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/client/admin"
)

// planJSON is the -o json output of apply and diff.
type planJSON struct {
	ClusterID  string         `json:"cluster_id"`
	Changes    []apply.Change `json:"changes"`
	Warnings   []string       `json:"warnings"`
	Incomplete []string       `json:"incomplete"`
}

func printJSON(env *command.Env, plan *apply.Plan) error {
	return display.PrintJSON(env.Stdout, planJSON{
		ClusterID:  plan.ClusterID,
		Changes:    plan.Changes(),
		Warnings:   append([]string{}, plan.Warnings...),
		Incomplete: append([]string{}, plan.Incomplete...),
	})
}

var marks = map[apply.Action]string{apply.Create: "+", apply.Update: "~", apply.Delete: "-", apply.Rewrite: "?"}

// planText returns the changes in the order in which they are made, and their sum.
func planText(plan *apply.Plan) string {
	changes := plan.Changes()
	if len(changes) == 0 && len(plan.Incomplete) > 0 {
		return "No difference in what could be compared.\n"
	} else if len(changes) == 0 {
		return "Nothing differs.\n"
	}
	var text strings.Builder
	counts := make(map[apply.Action]int)
	for _, c := range changes {
		counts[c.Action]++
		for _, line := range changeLines(c) {
			text.WriteString(display.SafeText(line) + "\n")
		}
	}
	var sum []string
	for _, action := range []apply.Action{apply.Create, apply.Update, apply.Delete, apply.Rewrite} {
		if counts[action] > 0 {
			sum = append(sum, fmt.Sprintf("%d to %s", counts[action], action))
		}
	}
	return text.String() + "\nPlan: " + strings.Join(sum, ", ") + ".\n"
}

func changeLines(c apply.Change) []string {
	lines := []string{fmt.Sprintf("%s %s: %s", marks[c.Action], c.Section, c.Name)}
	for _, f := range c.Fields {
		value := valueText(f.Name, f.To)
		if c.Action != apply.Create {
			value = valueText(f.Name, f.From) + " -> " + value
		}
		lines = append(lines, fmt.Sprintf("    %s: %s", f.Name, value))
	}
	if c.Loss != "" {
		lines = append(lines, "    DATA LOSS: "+c.Loss)
	}
	if c.Warning != "" {
		lines = append(lines, "    note: "+c.Warning)
	}
	return lines
}

// valueText adds what a long count of milliseconds or bytes amounts to.
func valueText(name string, value *string) string {
	if value == nil {
		return "(not set)"
	}
	switch n, err := strconv.ParseInt(*value, 10, 64); {
	case err != nil || n < 100_000:
	case strings.HasSuffix(name, ".bytes"):
		return fmt.Sprintf("%s (%s)", *value, prose.Bytes(n))
	case strings.HasSuffix(name, ".ms") && n < math.MaxInt64/int64(time.Millisecond):
		return fmt.Sprintf("%s (%s)", *value, prose.Duration(time.Duration(n)*time.Millisecond))
	}
	return cmp.Or(*value, `""`)
}

func warn(env *command.Env, report apply.Report) {
	for _, text := range report.Warnings {
		env.Warn(text)
	}
	for _, text := range report.Incomplete {
		env.Warn("incomplete: " + text)
	}
}

// incomplete returns the error for exit status 3, or nil.
func incomplete(report apply.Report) error {
	if len(report.Incomplete) == 0 {
		return nil
	}
	return admin.Explain(command.ErrIncomplete, "the result is incomplete; see the warnings above")
}
