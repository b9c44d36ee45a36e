package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/maintenance"
)

var errNoMaintenance = errors.New("the cluster has no maintenance mode, so it is Apache Kafka or an older release of Moldau")

// SetMaintenance turns maintenance mode on or off. It does not wait for the leaders to move.
func SetMaintenance(ctx context.Context, broker kmsg.Requestor, cmd maintenance.Command) error {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	maintenance.CommandField.Set(&req.UnknownTags, cmd)
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	if err := ResponseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return err
	}
	if done, _ := maintenance.CommandField.Get(&resp.UnknownTags); done == nil {
		return errNoMaintenance
	}
	return nil
}

// maintenanceReport returns the zero Report if the response has none.
func maintenanceReport(resp *kmsg.DescribeClusterResponse) maintenance.Report {
	if report, _ := maintenance.ReportField.Get(&resp.UnknownTags); report != nil {
		return *report
	}
	return maintenance.Report{}
}

// CheckSeesTopics fails if topics are hidden from the client, so that a node may lead more than it seems to.
func (v *Cluster) CheckSeesTopics(ctx context.Context, broker kmsg.Requestor) error {
	report, err := requestReport(ctx, broker, maintenance.Query{Restart: true})
	if report.HiddenTopics {
		return errHiddenTopics
	}
	return cmp.Or(err, v.Denied())
}

func requestReport(ctx context.Context, broker kmsg.Requestor, query maintenance.Query) (maintenance.Report, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	maintenance.QueryField.Set(&req.UnknownTags, query)
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return maintenance.Report{}, err
	}
	return maintenanceReport(resp), nil
}

// MaintenanceStatus says whether a node is in maintenance mode, and what it leads.
type MaintenanceStatus struct {
	ID          int32 `json:"id"`
	Maintenance bool  `json:"maintenance"`
	ByOperator  bool  `json:"by_operator"`
	ByRoll      bool  `json:"by_roll"`
	Leads       int   `json:"leads"`
	Controller  bool  `json:"controller"` // it leads the quorum

	// MustLead are the partitions that it leads in maintenance mode because no other broker can.
	MustLead []TopicPartition `json:"must_lead"`
	// HandingOver says that it is in maintenance mode, and leads something that another node can.
	HandingOver bool `json:"handing_over"`

	mustControl bool // like MustLead, for the quorum
}

// NodesInMaintenance returns the nodes in maintenance mode, in order.
func (v *Cluster) NodesInMaintenance() []int32 {
	all := slices.Concat(v.maintenance.ByOperator, v.maintenance.ByRoll)
	slices.Sort(all)
	return slices.Compact(all)
}

// MaintenanceOf returns the status of any node.
func (v *Cluster) MaintenanceOf(id int32) MaintenanceStatus {
	resting := v.NodesInMaintenance()
	s := MaintenanceStatus{
		ID:          id,
		Maintenance: slices.Contains(resting, id),
		ByOperator:  slices.Contains(v.maintenance.ByOperator, id),
		ByRoll:      slices.Contains(v.maintenance.ByRoll, id),
		Controller:  v.HasController() && v.Quorum.Leader == id,
		MustLead:    []TopicPartition{},
	}
	for name, p := range v.partitions {
		if p.Leader != id {
			continue
		}
		s.Leads++
		if s.Maintenance && len(Except(p.ISR, resting)) == 0 {
			s.MustLead = append(s.MustLead, name)
		}
	}
	if s.Maintenance {
		successor := func(n QuorumNode) bool { return v.Quorum.keepsUp(n) && !slices.Contains(resting, n.ID) }
		s.mustControl = s.Controller && !slices.ContainsFunc(v.Quorum.Voters, successor)
		s.HandingOver = s.Leads > len(s.MustLead) || s.Controller && !s.mustControl
	}
	return s
}

// Problems says what the node must lead in spite of maintenance mode.
func (s MaintenanceStatus) Problems() (found []Problem) {
	if len(s.MustLead) > 0 {
		found = append(found, Problem{
			What: fmt.Sprintf("broker %d is in maintenance mode but leads %s, because no broker out of maintenance mode is in sync: %s",
				s.ID, prose.Count(len(s.MustLead), "partition"), prose.FirstNames(s.MustLead)),
			Do: "start the other replicas or end their maintenance, or add replicas with moldau topic alter TOPIC -r N; the leadership then moves by itself",
		})
	}
	if s.mustControl {
		found = append(found, Problem{
			What: fmt.Sprintf("node %d is in maintenance mode but is the active controller, because no voter out of maintenance mode is caught up", s.ID),
			Do:   "start another voter or end its maintenance, or add one with moldau quorum add; the leadership then moves by itself",
		})
	}
	return found
}

// warnOfMaintenance leaves the cluster healthy, because health is the gate of a restart.
func (h *Health) warnOfMaintenance(v *Cluster) {
	for _, id := range v.NodesInMaintenance() {
		s := v.MaintenanceOf(id)
		if s.ByOperator {
			h.warn(fmt.Sprintf("node %d is in maintenance mode", id), fmt.Sprintf("when the work is done, run moldau cluster maintenance off %d", id))
		}
		if s.ByRoll {
			h.warn(fmt.Sprintf("node %d is in maintenance mode for a roll", id),
				"if moldau cluster roll no longer runs, run it again with --resume, or end the roll with moldau cluster roll --abort")
		}
		h.report(CheckWarning, nil, s.Problems()...)
	}
}

// electionsAtOnce is well below the changes that the controller allows one request.
const electionsAtOnce = 1000

// ReturnLeaders has a broker lead the partitions again whose preferred replica it is, where it is in
// sync. It asks for all that the broker follows: only the controller knows preferred.leader.racks.
func ReturnLeaders(ctx context.Context, broker kmsg.Requestor, id int32) error {
	var v Cluster
	if err := v.ask(ctx, broker); err != nil {
		return err
	}
	var followed []TopicPartition
	for name, p := range v.partitions {
		if p.Leader != id && slices.Contains(p.ISR, id) {
			followed = append(followed, name)
		}
	}
	for batch := range slices.Chunk(followed, electionsAtOnce) {
		req := kmsg.NewPtrElectLeadersRequest()
		for _, name := range batch {
			req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: name.Topic, Partitions: []int32{name.Partition}})
		}
		resp, err := req.RequestWith(ctx, broker)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			return fmt.Errorf("electing the preferred leaders: %w", err)
		}
	}
	return nil
}
