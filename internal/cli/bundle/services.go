package bundle

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// connector has the fields of Connect's response that a bundle may have. Decoding drops all others.
type connector struct {
	Info struct {
		Config map[string]string `json:"config"`
	} `json:"info"`
	Status struct {
		Type      string      `json:"type"`
		Connector unitStatus  `json:"connector"`
		Tasks     []taskState `json:"tasks"`
		Warnings  []trace     `json:"warnings,omitempty"`
	} `json:"status"`
}

type unitStatus struct {
	State   string `json:"state"`
	Worker  string `json:"worker_id"`
	Version string `json:"version,omitempty"`
	Trace   trace  `json:"trace,omitempty"`
}

type taskState struct {
	ID int `json:"id"`
	unitStatus
	Progress *struct {
		Records       int64    `json:"records"`
		FailedRecords int64    `json:"failed_records"`
		MissedRecords int64    `json:"missed_records"`
		LastProgress  int64    `json:"last_progress,omitempty"`
		Stalled       bool     `json:"stalled"`
		Failures      int64    `json:"failures"`
		LastFailureAt int64    `json:"last_failure_at,omitempty"`
		Waiting       trace    `json:"waiting,omitempty"`
		Notice        trace    `json:"notice,omitempty"`
		MissingTopics []string `json:"missing_topics,omitempty"`
	} `json:"progress,omitempty"`
}

func (c *collector) collectConnect(ctx context.Context) {
	if c.Connect == nil {
		c.note("Connect was not asked; name a worker with --connect-url")
		return
	}
	all, err := within(ctx, c.steps(2), func(context.Context) (map[string]connector, error) { return c.connectors() })
	c.addJSON("connect/connectors.json", all, err)
	c.note("the error texts of connectors can quote records, and are left out; moldau connect status shows them")
}

func (c *collector) readConnectors(ctx context.Context) (all map[string]connector, _ error) {
	if err := c.Connect.Call(ctx, http.MethodGet, admin.ConnectorsPath+"&expand=info", nil, &all); err != nil {
		return nil, withoutBody(err)
	}
	for _, one := range all {
		for name, value := range one.Info.Config {
			one.Info.Config[name] = connectorValue(name, value)
		}
	}
	return all, nil
}

// connectorsToCheck gives the checks of health the redacted statuses, because findings quote traces.
func (c *collector) connectorsToCheck(context.Context) (statuses admin.Connectors, _ error) {
	all, err := c.connectors()
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(all)
	if err == nil {
		err = json.Unmarshal(text, &statuses)
	}
	return statuses, err
}

// registryStatus has no schemas, whose defaults and examples can be the values of records.
type registryStatus struct {
	Mode          string   `json:"mode"`
	Compatibility string   `json:"compatibility"`
	Subjects      []string `json:"subjects"`
}

func (c *collector) collectRegistry(ctx context.Context) {
	if c.Registry == nil {
		c.note("the schema registry was not asked; name it with --registry")
		return
	}
	status, err := within(ctx, c.steps(2), func(ctx context.Context) (*registryStatus, error) {
		subjects, err := c.Registry.Subjects(ctx)
		if err != nil {
			return nil, err
		}
		s := &registryStatus{Subjects: subjects}
		mode, compatibility := c.Registry.Mode(ctx)[0], c.Registry.Compatibility(ctx)[0]
		if mode.Err == nil {
			s.Mode = mode.Mode.String()
		}
		if compatibility.Err == nil {
			s.Compatibility = compatibility.Level.String()
		}
		return s, cmp.Or(mode.Err, compatibility.Err)
	})
	c.addJSON("registry/status.json", status, withoutBody(remote.PlainRegistryError(err)))
}

// withoutBody reduces a server's error response to its status.
func withoutBody(err error) error {
	var status int
	if e, ok := errors.AsType[*remote.ResponseError](err); ok {
		status = e.Code
	} else if e, ok := errors.AsType[*sr.ResponseError](err); ok {
		status = e.StatusCode
	} else {
		return err
	}
	return fmt.Errorf("the server responded with status %d (%s); moldau connect ls or moldau schema ls shows its message", status, http.StatusText(status))
}
