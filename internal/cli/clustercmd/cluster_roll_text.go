package clustercmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/client/roll"
)

// printEvent ignores errors: a closed pipe cancels the command's context.
func (f *rollFlags) printEvent(e roll.Event) {
	if f.output.JSON() {
		_ = json.NewEncoder(f.env.Stdout).Encode(e)
		return
	}
	line := e.Time.Format(time.TimeOnly)
	if e.Total > 0 {
		line += fmt.Sprintf(" [%d/%d]", e.Done, e.Total)
	}
	if e.Step == roll.StepWaiting || e.Step == roll.StepWarning {
		line += fmt.Sprintf(" %s:", e.Step)
	} else if e.Node != nil {
		line += fmt.Sprintf(" node %d:", *e.Node)
	}
	fmt.Fprintln(f.env.Stdout, line, e.Message)
}

// plannedTurn is an element of cluster roll --dry-run -o json.
type plannedTurn struct {
	ID          int32  `json:"id"`
	Address     string `json:"address"`
	Rack        string `json:"rack"`
	Roles       string `json:"roles"`
	Controller  bool   `json:"controller"`
	Maintenance bool   `json:"maintenance"`
	WaitsFor    string `json:"waits_for"`
	Downtime    string `json:"downtime"`
}

func (f *rollFlags) printTurns(turns []roll.Turn) error {
	planned := []plannedTurn{}
	for _, t := range turns {
		n := t.Node
		planned = append(planned, plannedTurn{
			ID: n.ID, Address: n.Address, Rack: n.Rack, Roles: rolesOf(n),
			Controller: n.Controller, Maintenance: n.ByOperator, WaitsFor: t.WaitsFor, Downtime: t.Downtime,
		})
	}
	if f.output.JSON() {
		return display.PrintJSON(f.env.Stdout, planned)
	}
	tab := display.NewTable(f.env.Stdout, "ID", "ADDRESS", "RACK", "ROLES", "NOW")
	for _, t := range planned {
		now := cmp.Or(t.WaitsFor, t.Downtime, "safe to stop")
		if t.Controller {
			now += "; the active controller"
		}
		if t.Maintenance {
			now += "; stays in maintenance mode"
		}
		tab.Row(t.ID, orDash(t.Address), orDash(t.Rack), t.Roles, now)
	}
	if err := tab.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(f.env.Stdout, "\nThe nodes would be restarted in this order. Nothing was changed.")
	return nil
}
