//go:build upgrade && linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/moldau/moldau/test/harness/nodes"
)

// newTransactions commits, aborts and leaves open a transaction in each round. The producer outlives
// the restart, and commits the open one in the next round.
func newTransactions(t *testing.T) part {
	const topic = "transactions"
	var producer *kgo.Client
	return func(r *round) {
		if r.number == 0 {
			r.createTopic(topic, 1)
			producer, _ = r.client(kgo.TransactionalID("kept"), kgo.TransactionTimeout(15*time.Minute), kgo.DefaultProduceTopic(topic))
			t.Cleanup(producer.Close)
		} else {
			r.awaitAdmin("the transaction is still open", func(ctx context.Context, admin *kadm.Client) error {
				described, err := admin.DescribeTransactions(ctx, "kept")
				return errors.Join(err, same("state", []string{described["kept"].State}, []string{"Ongoing"}))
			})
			visible := upTo(r.number-1, "committed", "open", "after")
			r.awaitValues(topic, visible[:len(visible)-2])
			must(r.t, producer.EndTransaction(r.ctx, kgo.TryCommit))
			r.awaitValues(topic, visible)
		}
		begin := func(what string) {
			must(r.t, producer.BeginTransaction())
			must(r.t, producer.ProduceSync(r.ctx, kgo.StringRecord(named(what, r.number))).FirstErr())
		}
		begin("committed")
		must(r.t, producer.EndTransaction(r.ctx, kgo.TryCommit))
		begin("aborted")
		must(r.t, producer.EndTransaction(r.ctx, kgo.TryAbort))
		begin("open")
		r.produceValues(topic, named("after", r.number))
	}
}

// queueRound releases, accepts and rejects a record. The released one comes first, so that only the
// stored states keep the other two from being delivered again.
func queueRound(r *round) {
	if r.number == 0 {
		r.createTopic("jobs", 1)
		r.createTopic("dead", 1)
		r.mustRun(r.version.moldau, "queue", "config", "workers", "share.auto.offset.reset=earliest", "errors.deadletterqueue.topic.name=dead")
	}
	r.workOnQueue()
	r.awaitValues("dead", upTo(r.number, "rejected"))
	r.await("only the released record is unfinished", func(ctx context.Context) error {
		var queues []struct{ Lag int64 }
		if err := r.Ask(ctx, &queues, "queue", "ls"); err != nil || len(queues) == 1 && queues[0].Lag == 1 {
			return err
		}
		return fmt.Errorf("the queues are %+v", queues)
	})
}

func (r *round) workOnQueue() {
	ctx, cancel := context.WithTimeout(r.ctx, 2*nodes.Patience)
	defer cancel()
	worker, _ := r.client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(100*time.Millisecond))
	defer worker.Close()
	take := func(want ...string) (records []*kgo.Record) {
		for len(records) == 0 {
			must(r.t, ctx.Err())
			records = worker.PollFetches(ctx).Records()
		}
		must(r.t, same("delivered", values(records), want))
		return records
	}
	if r.number > 0 {
		again := take(named("released", r.number-1))[0]
		if again.DeliveryCount() < 2 {
			r.t.Errorf("the released record has the delivery count %d", again.DeliveryCount())
		}
		again.Ack(kgo.AckAccept)
	}
	jobs := []string{named("released", r.number), named("accepted", r.number), named("rejected", r.number)}
	r.produceValues("jobs", jobs...)
	for i, job := range take(jobs...) {
		job.Ack([]kgo.AckStatus{kgo.AckRelease, kgo.AckAccept, kgo.AckReject}[i])
	}
	must(r.t, worker.FlushAcks(ctx))
}

// securityRound adds a user with an ACL and a quota. Those of all rounds must be in force.
func securityRound(r *round) {
	user := named("user", r.number)
	r.createTopic(user, 1)
	r.addUser(user)
	r.mustRun(r.version.moldau, "acl", "grant", user, "--producer", "--topic", "user-*")
	r.mustRun(r.version.moldau, "acl", "grant", user, "--deny", "--operation", "write", "--topic", user)
	r.mustRun(r.version.moldau, "quota", "set", "--user", user, "produce=1000000")
	if r.number == 0 {
		r.createTopic("user-shared", 1)
	}
	users := upTo(r.number, "user")
	r.awaitRights(users)
	r.awaitAdmin("every user has a quota", func(ctx context.Context, admin *kadm.Client) error {
		quotas, err := admin.DescribeClientQuotas(ctx, false, nil)
		var limited []string
		for _, q := range quotas {
			if slices.Equal(q.Values, kadm.ClientQuotaValues{{Key: "producer_byte_rate", Value: 1e6}}) {
				limited = append(limited, *q.Entity[0].Name)
			}
		}
		slices.Sort(limited)
		return errors.Join(err, same("users with the quota", limited, users))
	})
}

// awaitRights expects the ACLs of securityRound for each user.
func (c *cluster) awaitRights(users []string) {
	c.t.Helper()
	for _, name := range users {
		c.await(name+" may write one topic and not another", func(ctx context.Context) error {
			if err := c.writeAs(ctx, passwordLogin(name), name); !errors.Is(err, kerr.TopicAuthorizationFailed) {
				return fmt.Errorf("writing the denied topic: %v", err)
			}
			return c.writeAs(ctx, passwordLogin(name), "user-shared")
		})
	}
}

func passwordLogin(user string) scram.Auth { return scram.Auth{User: user, Pass: "of " + user} }

// addUser returns once the user can log in.
func (c *cluster) addUser(user string) {
	c.t.Helper()
	login := passwordLogin(user)
	c.mustAdminister(func(admin *kadm.Client) error {
		resp, err := admin.AlterUserSCRAMs(c.ctx, nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: login.Pass}})
		return errors.Join(err, resp.Error())
	})
	client, _ := c.clientAs(login)
	defer client.Close()
	c.await(user+" can log in", client.Ping)
}

func (c *cluster) clientAs(login scram.Auth) (*kgo.Client, *kadm.Client) {
	return c.client(kgo.SeedBrokers(c.extraAddress(1)), kgo.SASL(login.AsSha256Mechanism()))
}

func (c *cluster) writeAs(ctx context.Context, login scram.Auth, topic string) error {
	client, _ := c.clientAs(login)
	defer client.Close()
	return client.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr()
}

// moveRound finishes the move of the round before, and starts one that its throttle keeps from ending.
func moveRound(r *round) {
	const topic = "moving"
	var content []string
	for i := range 40 {
		content = append(content, strconv.Itoa(i)+strings.Repeat("x", 50_000))
	}
	target := func(round int) int32 { return int32((round+1)%nodes.Count + 1) }
	move := func(to int32, flags ...string) {
		r.mustRun(r.version.moldau, append([]string{"partition", "move", topic + ":0", "--to", fmt.Sprint(to)}, flags...)...)
	}
	if r.number == 0 {
		r.mustAdminister(func(admin *kadm.Client) error { _, err := admin.CreateTopic(r.ctx, 1, 1, nil, topic); return err })
		r.awaitTopic(topic)
		move(target(-1))
		var records []*kgo.Record
		for _, value := range content {
			records = append(records, &kgo.Record{Topic: topic, Value: []byte(value)})
		}
		r.produce(records, kgo.ProducerBatchMaxBytes(60_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	} else {
		r.awaitMove(topic, []int32{target(r.number - 1)})
		move(target(r.number-1), "--throttle", "1GiB")
		r.awaitMove(topic, nil)
	}
	r.await("the moved partition has its records", func(ctx context.Context) error {
		records, err := r.readTopic(ctx, topic)
		if err == nil && !slices.Equal(values(records), content) {
			err = fmt.Errorf("its %d records are not the %d that were written", len(records), len(content))
		}
		return err
	})
	move(target(r.number), "--throttle", "1KiB", "--no-wait")
	r.awaitMove(topic, []int32{target(r.number)})
}

func (c *cluster) awaitMove(topic string, adding []int32) {
	c.t.Helper()
	c.awaitAdmin("the move is listed", func(ctx context.Context, admin *kadm.Client) error {
		moves, err := admin.ListPartitionReassignments(ctx, kadm.TopicsSet{topic: {0: {}}})
		return errors.Join(err, same("replicas being added", moves[topic][0].AddingReplicas, adding))
	})
}
