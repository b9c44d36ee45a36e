package roll

import (
	"fmt"
	"time"
)

// Step is the kind of an Event.
type Step string

// The steps of a roll. Those from StepMaintenance to StepDone come for each node.
const (
	StepPlanned     Step = "planned"
	StepMaintenance Step = "maintenance"
	StepCommand     Step = "command"
	StepRestarted   Step = "restarted"
	StepDone        Step = "done"
	StepFinished    Step = "finished"

	StepWaiting Step = "waiting"
	StepWarning Step = "warning"
	StepFailed  Step = "failed"
	StepAborted Step = "aborted"
)

// Event is a line of progress.
type Event struct {
	Time    time.Time `json:"time"`
	Step    Step      `json:"step"`
	Node    *int32    `json:"node"` // nil if it is about the whole roll
	Done    int       `json:"done"`
	Total   int       `json:"total"`
	Message string    `json:"message"`
}

// NewEvent returns an event at the roll's present position.
func (r *Roll) NewEvent(step Step, message string) Event {
	e := Event{Time: time.Now(), Step: step, Node: r.current, Message: message}
	if r.state != nil {
		e.Done = len(r.state.Done)
		e.Total = e.Done + len(r.state.Pending)
	}
	return e
}

func (r *Roll) report(step Step, format string, args ...any) {
	r.Report(r.NewEvent(step, fmt.Sprintf(format, args...)))
}
