package iceberg

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/connecttest"
	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/connect/iceberg/columns"
	"github.com/moldau/moldau/internal/connect/iceberg/laketest"
	"github.com/moldau/moldau/internal/connect/iceberg/table"
	"github.com/moldau/moldau/internal/connect/kithook"
	"github.com/moldau/moldau/internal/connect/task"
	"github.com/moldau/moldau/test/harness/wait"
)

const upserting = upsertSetting + "=true"

func TestKit(t *testing.T) {
	for _, upserts := range []string{"false", "true"} {
		t.Run("upserts="+upserts, func(t *testing.T) {
			t.Parallel()
			kithook.Wrap(t, synctest.Test)
			connecttest.TestSink(t, Sink, func(t *testing.T) connecttest.SinkSystem {
				l := laketest.New(t)
				record := func(item int, n any) connect.Record {
					return connect.Record{Key: connect.Data{Value: int64(item)}, Value: connect.Data{Value: object{"n": n}}}
				}
				return connecttest.SinkSystem{
					Config:      l.Config(laketest.Snappy, upsertSetting+"="+upserts, columns.TypesSetting+"=n:long"),
					ExactlyOnce: true,
					Record:      func(item int) connect.Record { return record(item, int64(item)) },
					Invalid:     func(item int) connect.Record { return record(item, "many") },
					Read: func(context.Context) (items []int, _ error) {
						for _, row := range l.Rows("n") {
							item, err := strconv.Atoi(row)
							l.Must(err)
							items = append(items, item)
						}
						return items, nil
					},
				}
			})
		})
	}
}

func (b *bench) restarts(err error) {
	b.Helper()
	if !errors.Is(err, task.ErrOutdated) {
		b.Fatalf("got %v, want a restart", err)
	}
}

// started returns a bench whose task has committed the record a.
func started(t *testing.T, settings ...string) (*bench, *runner) {
	b := newBench(t, 1, settings...)
	b.send("a")
	return b, b.open(0).catchUp()
}

func TestZombieAndSuccessorWriteEachRecordOnce(t *testing.T) {
	for _, first := range []string{"zombie", "successor"} {
		t.Run(first, func(t *testing.T) {
			b, zombie := started(t)
			b.send("b")
			zombie.read()
			b.send("c")
			winner, loser := zombie, b.open(0).read()
			if first == "successor" {
				winner, loser = loser, winner
			}
			b.around = func(commit func() error) error {
				b.Must(winner.commit())
				return commit()
			}
			b.restarts(loser.commit())
			b.open(0).catchUp()
			b.Has("v", "a", "b", "c")
		})
	}
}

func TestCommitThatTimesOutCountsOnce(t *testing.T) {
	for _, lands := range []string{"before the retry", "during the retry", "after the retry", "never"} {
		t.Run(lands, func(t *testing.T) {
			b, r := started(t)
			var late func() error
			b.around = func(commit func() error) error {
				late = commit
				return table.ErrUnknownOutcome
			}
			b.send("b")
			if err := r.read().commit(); !connect.IsRetriable(err) {
				t.Fatalf("got %v", err)
			}
			switch lands {
			case "before the retry":
				b.Must(late())
			case "during the retry":
				b.around = func(commit func() error) error {
					b.Must(late())
					return commit()
				}
			}
			b.send("c")
			r.catchUp()
			if lands == "after the retry" && late() == nil {
				t.Error("both attempts have landed")
			}
			b.Has("v", "a", "b", "c")
		})
	}
}

func TestChangeOfOffsetsFencesAZombie(t *testing.T) {
	b, zombie := started(t)
	b.send("b")
	b.Must(b.alter(map[connect.TopicPartition]int64{in(0): 1}))
	b.restarts(zombie.read().commit())
}

func TestRecordsAreRepeatedOnlyOnPurpose(t *testing.T) {
	b, _ := started(t)
	b.Fails(b.alter(nil), "would get them twice")
	b.Fails(b.alter(map[connect.TopicPartition]int64{in(0): none}), "would get them twice")
	b.Must(b.alter(map[connect.TopicPartition]int64{in(0): 0}))
	b.open(0).catchUp()
	b.logged("offsets 0 to 0 are appended a second time")
	b.Has("v", "a", "a")
}

func TestResetFillsATableThatWasEmptied(t *testing.T) {
	b, _ := started(t)
	b.Write(b.Load(), nil, b.Files(b.Load())...)
	b.Must(b.alter(nil))
	b.open(0).catchUp()
	b.Has("v", "a")
}

// upkeeps are what other engines do to a table without changing its rows.
var upkeeps = map[string][]func(laketest.Lake){
	"nothing":               nil,
	"a commit":              {laketest.Lake.Touch},
	"expiry":                {laketest.Lake.Expire},
	"a commit and expiry":   {laketest.Lake.Touch, laketest.Lake.Expire},
	"compaction and expiry": {laketest.Lake.Compact, laketest.Lake.Touch, laketest.Lake.Expire},
}

func TestRollbackStopsTheSinkUntilAReset(t *testing.T) {
	for name, steps := range upkeeps {
		for _, mode := range []string{upsertSetting + "=false", upserting} {
			t.Run("then "+name, func(t *testing.T) {
				b, r := started(t, mode)
				early := b.Head()
				b.send("b")
				r.catchUp()
				b.RollBack(early)
				for _, step := range steps {
					step(b.Lake)
				}
				b.send("c")
				b.Fails(r.read().commit(), "rolled back")
				b.refuses(" again, run: moldau connect stop c && moldau connect offsets c --reset")
				b.Must(b.alter(nil))
				b.open(0).catchUp()
				b.Has("v", "a", "b", "c")
			})
		}
	}
}

func TestUpkeepByOthersIsNoRollback(t *testing.T) {
	for name, steps := range upkeeps {
		for _, metadata := range []string{"true", "false"} {
			t.Run(name, func(t *testing.T) {
				b, _ := started(t, metadataSetting+"="+metadata)
				for _, step := range steps {
					step(b.Lake)
				}
				b.open(0).catchUp()
				b.send("b")
				b.open(0).catchUp()
				b.Has("v", "a", "b")
				if strings.Contains(b.log.String(), "level=ERROR") {
					t.Errorf("there is a notice:\n%s", b.log.String())
				}
			})
		}
	}
}

func TestDeletionAndExpiryByOthers(t *testing.T) {
	deleted := func(t *testing.T, row int, later []func(laketest.Lake), settings ...string) *bench {
		b := newBench(t, 1, settings...)
		b.send("a", "b")
		b.open(0).catchUp()
		b.Write(b.Load(), slices.Delete(b.Scan(b.Load()), row, row+1), b.Files(b.Load())...)
		for _, step := range later {
			step(b.Lake)
		}
		b.send("c")
		return b
	}
	for _, mode := range []string{upsertSetting + "=false", upserting} {
		t.Run("the deletion's snapshot is left", func(t *testing.T) {
			b := deleted(t, 1, upkeeps["expiry"], mode)
			b.open(0).catchUp()
			b.Has("v", "a", "c")
		})
	}
	t.Run("the last row is left", func(t *testing.T) {
		b := deleted(t, 0, upkeeps["a commit and expiry"])
		b.open(0).catchUp()
		b.Has("v", "b", "c")
	})
	t.Run("neither is left", func(t *testing.T) {
		b := deleted(t, 1, upkeeps["a commit and expiry"])
		b.refuses("deleted on purpose, run: moldau connect stop c && moldau connect offsets c --set in:0=2")
		b.Must(b.alter(map[connect.TopicPartition]int64{in(0): 2}))
		b.open(0).catchUp()
		b.Has("v", "a", "c")
	})
	t.Run("rows have no offsets", func(t *testing.T) {
		b := deleted(t, 1, upkeeps["a commit and expiry"], metadataSetting+"=false")
		b.open(0).catchUp()
		b.logged("unless the table was also rolled back")
	})
}

func TestRollbackCanBeUndone(t *testing.T) {
	b, r := started(t)
	early := b.Head()
	b.send("b")
	r.catchUp()
	late := b.Head()
	b.RollBack(early)
	b.Fails(r.commit(), "rolled back")
	b.RollBack(late)
	b.open(0).catchUp()
	b.Has("v", "a", "b")
}

func TestDamagedPositionsAreTakenFromTheSnapshot(t *testing.T) {
	b, _ := started(t)
	set := func(text string) {
		_, err := b.Load().Commit(t.Context(), table.Change{Properties: map[string]string{ledgerKey: text}})
		b.Must(err)
	}
	set(`{"version":2,"topics":[]}`)
	b.refuses("upgrade the worker")
	set(`{"version":1,"topics":{"in":null}}`)
	b.refuses("remove the property")
	set("")
	b.open(0).catchUp()
	b.Has("v", "a")
}

func FuzzLedger(f *testing.F) {
	f.Add(`{"version":1,"topics":{"in":{"id":"x","partitions":{"0":{"next":3}}}}}`)
	f.Add(`{"version":1,"topics":{"in":{}}}`)
	f.Fuzz(func(t *testing.T, text string) {
		l, err := parseLedger(text)
		if err != nil {
			return
		}
		before := l.at(in(0))
		l.clone().topic("in").Partitions[0] = position{Next: before.Next + 1}
		if l.at(in(0)).Next != before.Next {
			t.Error("a clone shares its positions")
		}
	})
}

func TestBranchInheritsPositionsWithItsRows(t *testing.T) {
	b, _ := started(t)
	b.Update(table.SetRef("audit", table.Ref{Type: "branch", SnapshotID: b.Head()}))
	b.settings = []string{defaultPrefix + branchOption + "=audit"}
	b.send("b")
	b.open(0).catchUp()
	b.Has("v", "a")
	b.Branch = "audit"
	b.Has("v", "a", "b")
}

func TestTasksShareANewTableAndItsColumns(t *testing.T) {
	b := newBench(t, 2)
	first, second := b.open(0), b.open(1)
	b.produce(0, nil, object{"x": "1"})
	b.produce(1, nil, object{"y": "2"})
	first.read()
	second.read()
	b.produce(0, nil, object{"y": "3", "z": "4"})
	first.catchUp()
	second.catchUp()
	b.Has("x,y,z", "1,<nil>,<nil>", "<nil>,2,<nil>", "<nil>,3,4")
	topics, err := table.ParseTopics(b.Load().Properties[table.TopicsProperty])
	if err != nil || !slices.Equal(topics, []table.Topic{{Name: "in", ID: "first"}}) {
		t.Errorf("got topics %v, %v", topics, err)
	}
}

func TestRaceLosesNoTopicThatHasAddedColumns(t *testing.T) {
	b := newBench(t, 2)
	b.send("a")
	first, second := b.open(0).catchUp(), b.open(1)
	first.task.Topics["public"] = connect.TopicInfo{ID: "p"}
	second.task.Topics["secret"] = connect.TopicInfo{ID: "s"}
	b.send("b")
	b.produce(1, nil, object{"salary": "1"})
	b.around = func(commit func() error) error {
		second.read()
		return commit()
	}
	first.catchUp()
	if topics, err := table.ParseTopics(b.Load().Properties[table.TopicsProperty]); len(topics) != 3 {
		t.Errorf("got topics %v, %v", topics, err)
	}
}

func (b *bench) hasRejected(parts ...string) {
	b.Helper()
	if !slices.EqualFunc(b.rejected, parts, strings.Contains) {
		b.Fatalf("rejected %q, want %q", b.rejected, parts)
	}
}

func TestRoutingByPattern(t *testing.T) {
	b := newBench(t, 1, tablesSetting+"=db.t,db.u", routeSetting+"=v", "iceberg.table.db.t.route-regex=a|b", "iceberg.table.db.u.route-regex=b|c")
	b.send("a", "b", "c", "ab")
	b.produce(0, nil, object{"w": "a"})
	b.open(0).catchUp()
	b.Has("v", "a", "b")
	b.At("u").Has("v", "b", "c")
	b.hasRejected("null or missing")
	b.logged("reason=unrouted")
}

func TestPatternThatMatchesNothingIsReported(t *testing.T) {
	b, _ := started(t, routeSetting+"=v", "iceberg.table.db.t.route-regex=A")
	b.logged(`level=ERROR msg="table db.t: no record has matched`)
}

func TestRoutingByName(t *testing.T) {
	b := newBench(t, 1, tablesSetting+"=", dynamicSetting+"=true", routeSetting+"=v")
	b.send("db.t", "DB.U", "db.u", "", "db.`../x`")
	b.open(0).catchUp()
	b.hasRejected("names no table", "../x")
	b.open(0).catchUp()
	b.Has("v", "db.t")
	b.At("u").Has("v", "DB.U", "db.u")
}

func TestOneTaskKeepsTheTableSmall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := serialBench(t, 2, laketest.Snappy, upkeepSetting+"=true", upkeepEverySetting+"=20")
		runners := []*runner{b.open(0), b.open(1)}
		const commits = 24
		for i := range commits {
			b.produce(i%2, nil, object{"v": "a"})
			runners[i%2].read()
			wait.UntilState(t, "a commit", func() (bool, any) {
				err := runners[i%2].commit()
				return err == nil, err
			})
		}
		wait.UntilState(t, "merged files", func() (bool, any) {
			files := len(b.Files(b.Load()))
			return files < commits*2/3, files
		})
		b.Has("v", slices.Repeat([]string{"a"}, commits)...)
		for range runners[1].janitor.tables.Range {
			t.Error("the second task does upkeep too")
		}
	})
}

func TestFailingUpkeepIsShownAndStopsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := serialBench(t, 1, laketest.Snappy, upkeepSetting+"=true", upkeepEverySetting+"=20", createPrefix+"history.expire.max-snapshot-age-ms=soon")
		b.send("a")
		r := b.open(0).catchUp()
		wait.UntilState(t, "a notice", func() (bool, any) {
			return strings.Contains(b.log.String(), `level=ERROR msg="upkeep keeps failing`), b.log.String()
		})
		b.send("b")
		r.catchUp()
		b.Has("v", "a", "b")
	})
}

func TestValidation(t *testing.T) {
	b, _ := started(t)
	b.Must(validate(t.Context(), b.connector("iceberg.control.topic=control", "iceberg.catalog.s3.endpiont=x", defaultPrefix+idOption+"=v")))
	b.logged("s3.endpiont has no effect")
	b.logged("a row for every record")
	for settings, want := range map[string]string{
		"iceberg.tables=":          "iceberg.tables: it is required",
		"iceberg.tables=db.t,db.t": "twice",
		"iceberg.tables=db.u iceberg.tables.auto-create-enabled=false": "db.u: it does not exist",
		"iceberg.tables.dynamic-enabled=true":                          "remove one",
		"iceberg.tables.route-field=v":                                 "db.t.route-regex: it is required",
		"iceberg.table.db.t.route-regex=a":                             "it needs iceberg.tables.route-field",
		"iceberg.table.t.id-columns=v":                                 `has no table "t"`,
		"iceberg.table.db.t.id-column=v":                               "a table has only",
		"iceberg.catalog.type=hive":                                    "iceberg.catalog.type: ",
		"iceberg.hadoop.fs.s3a.access.key=k":                           "s3.access-key-id",
		createPrefix + "moldau.topics={}":                              "the sink itself",
		createPrefix + "format-version=3":                              "only 2",
		writePrefix + "write.parquet.compression-codec=zip":            "use zstd",
		upserting: "its rows were appended",
		upserting + " iceberg.table.db.t.id-columns=id": `no column "id"`,
	} {
		b.Fails(validate(t.Context(), b.connector(strings.Fields(settings)...)), want)
	}
}
