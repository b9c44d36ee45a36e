package clustercmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/ids"
)

func quorumAdd(env *command.Env) *cobra.Command {
	return quorumChange(env, addVoter, &cobra.Command{
		Use:   "add ID...",
		Short: "Make controllers that have joined the cluster voters",
		Long: `Make controllers voters of the quorum, one after the other. Each must be running with --join, so that
moldau quorum status lists it as an observer, and must have caught up.

Three voters tolerate one failure and five tolerate two. An even number tolerates no more than one fewer.`,
		Example: "  moldau quorum add 2 3",
	})
}

func quorumRemove(env *command.Env) *cobra.Command {
	return quorumChange(env, removeVoter, &cobra.Command{
		Use:   "remove ID...",
		Short: "Remove voters from the quorum",
		Long: `Remove voters from the quorum, one after the other; name those that are down first. The leader can be
removed too. A removal is rejected unless a majority of the remaining voters is up.

A removed node keeps running as an observer, and remains a broker if it is one.`,
		Example: "  moldau quorum remove 4 5",
	})
}

// changedVoter is the outcome for one node. With -o json each is a line, printed when it is done.
type changedVoter struct {
	Node    int32 `json:"node"`
	Changed bool  `json:"changed"`
	Voters  int   `json:"voters"`
	text    string
}

// voterChange changes one voter of the quorum q.
type voterChange func(ctx context.Context, broker kmsg.Requestor, q *admin.Quorum, node int32) (*changedVoter, error)

func quorumChange(env *command.Env, change voterChange, cmd *cobra.Command) *cobra.Command {
	client, output := remote.Brokers{Env: env}, command.OutputFlag{}
	cmd.Args = command.Args(1, -1, "the node.id of one or more controllers")
	cmd.RunE = command.Run(func(cmd *cobra.Command, args []string) error {
		nodes, err := command.ParseNodeIDs(args)
		if err != nil {
			return err
		}
		for _, node := range nodes {
			err := client.WithSeed(cmd.Context(), func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error {
				q, err := awaitQuorum(ctx, broker)
				if err != nil {
					return err
				}
				outcome, err := change(ctx, broker, q, node)
				if err == nil && output.JSON() {
					err = json.NewEncoder(env.Stdout).Encode(outcome)
				} else if err == nil {
					_, err = fmt.Fprintln(env.Stdout, outcome.text)
				}
				return err
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	client.Add(cmd)
	output.Add(cmd, "text", "json")
	cmd.ValidArgsFunction = completeControllers(&client)
	return cmd
}

// completeControllers offers the voters and the observers that could become voters.
func completeControllers(f *remote.Brokers) cobra.CompletionFunc {
	return f.CompleteWith(func(ctx context.Context, client *kgo.Client) (nodes []string, err error) {
		q, err := awaitQuorum(ctx, client.SeedBrokers()[0])
		if err != nil {
			return nil, err
		}
		for i, n := range slices.Concat(q.Voters, q.Observers) {
			if i < len(q.Voters) || n.Address != "" {
				nodes = append(nodes, strconv.Itoa(int(n.ID)))
			}
		}
		return nodes, nil
	})
}

// electionPoll is how often a command looks whether the quorum has a leader again.
const electionPoll = 100 * time.Millisecond

// awaitQuorum describes the quorum once it has a leader: an election follows the removal of one.
func awaitQuorum(ctx context.Context, broker kmsg.Requestor) (*admin.Quorum, error) {
	ctx, cancel := admin.HalfTime(ctx)
	defer cancel()
	for {
		q, err := admin.DescribeQuorumAt(ctx, broker)
		if err == nil {
			return q, nil
		}
		select {
		case <-time.After(electionPoll):
		case <-ctx.Done():
			return nil, fmt.Errorf("cannot describe the quorum: %w; run moldau cluster health to see which nodes are up", err)
		}
	}
}

func findNode(nodes []admin.QuorumNode, id int32) (found admin.QuorumNode, ok bool) {
	for _, n := range nodes {
		if n.ID == id && (!ok || n.HeardMs > found.HeardMs) { // an earlier directory may still be listed
			found, ok = n, true
		}
	}
	return found, ok
}

// observerWait is how long a new leader may take to hear from an observer.
const observerWait = 3 * time.Second

// awaitObserver returns a controller that follows the log without a vote.
func awaitObserver(ctx context.Context, broker kmsg.Requestor, q *admin.Quorum, node int32) (admin.QuorumNode, error) {
	for end := time.Now().Add(observerWait); ; time.Sleep(electionPoll) {
		n, found := findNode(q.Observers, node)
		switch {
		case found && n.Address != "":
			return n, nil
		case time.Now().Before(end):
		case found:
			return n, fmt.Errorf("node %d is a broker-only node; restart it with process.roles=broker,controller, a controller listener and --join", node)
		default:
			return n, fmt.Errorf("node %d is not an observer of the quorum; start it with the controller role and --join, then check moldau quorum status", node)
		}
		var err error
		if q, err = awaitQuorum(ctx, broker); err != nil {
			return n, err
		}
	}
}

func addVoter(ctx context.Context, broker kmsg.Requestor, q *admin.Quorum, node int32) (*changedVoter, error) {
	if _, votes := findNode(q.Voters, node); votes {
		return &changedVoter{node, false, len(q.Voters), fmt.Sprintf("Node %d is already a voter", node)}, nil
	}
	n, err := awaitObserver(ctx, broker, q, node)
	if err != nil {
		return nil, err
	}
	directory, err := ids.ParseUUID(n.DirectoryID)
	address, addressErr := controllerListener(n.Address)
	if err := errors.Join(err, addressErr); err != nil {
		return nil, fmt.Errorf("the cluster's description of node %d is unusable: %w", node, err)
	}
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID, req.Listeners = node, directory, []kmsg.AddRaftVoterRequestListener{address}
	req.TimeoutMillis = int32((30 * time.Second).Milliseconds())
	resp, err := req.RequestWith(ctx, broker)
	// A broker repeats the request after an election, and may then find it done.
	if err == nil && resp.ErrorCode != kerr.DuplicateVoter.Code {
		err = admin.ResponseError(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot add node %d: %w", node, err)
	}
	return newChangedVoter("Added", node, len(q.Voters)+1), nil
}

func controllerListener(address string) (l kmsg.AddRaftVoterRequestListener, err error) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return l, err
	}
	port, err := strconv.ParseUint(text, 10, 16)
	return kmsg.AddRaftVoterRequestListener{Name: "CONTROLLER", Host: host, Port: uint16(port)}, err
}

func removeVoter(ctx context.Context, broker kmsg.Requestor, q *admin.Quorum, node int32) (*changedVoter, error) {
	n, votes := findNode(q.Voters, node)
	if !votes {
		return nil, fmt.Errorf("node %d is not a voter; moldau quorum status lists the voters", node)
	}
	directory, err := ids.ParseUUID(n.DirectoryID)
	if err != nil {
		return nil, fmt.Errorf("the cluster reports no directory id for node %d, so its voters are fixed by controller.quorum.voters", node)
	}
	req := kmsg.NewPtrRemoveRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID = node, directory
	resp, err := req.RequestWith(ctx, broker)
	if err == nil {
		err = admin.ResponseError(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil && resp != nil && resp.ErrorCode == kerr.VoterNotFound.Code {
		// A broker repeats the request after an election, and may then find it done.
		if now, describeErr := awaitQuorum(ctx, broker); describeErr == nil {
			if _, votes := findNode(now.Voters, node); !votes {
				err = nil
			}
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot remove node %d: %w", node, err)
	}
	return newChangedVoter("Removed", node, len(q.Voters)-1), nil
}

func newChangedVoter(verb string, node int32, voters int) *changedVoter {
	return &changedVoter{node, true, voters, fmt.Sprintf("%s node %d; voters: %d, failures tolerated: %d", verb, node, voters, (voters-1)/2)}
}
