package connect

import (
	"context"
	"errors"
	"log/slog"
	"os"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A Plugin describes a connector, transform, predicate or converter. Exactly one of its New
// functions is set, and that decides its kind.
type Plugin struct {
	// Class is the name that configs use, such as "com.example.OrderSourceConnector". As in Kafka
	// Connect, the part after the last dot names the plugin too, also without the ending "Connector",
	// "Converter", "Transformation" or "Predicate", unless that is ambiguous.
	Class string
	// Aliases are further names, such as the class of a Java plugin that this one stands in for.
	Aliases []string
	Version string // empty for the worker's version
	Doc     string

	// Settings are the plugin's own. A connector can also list a setting of the worker, such as
	// value.converter, to give it another default.
	Settings Settings
	// Ignored names the settings that have no effect here and need none, such as those that only tune
	// the Java plugin that this one stands in for. A name can end in "*". Users are warned of every
	// entry of a config that is in neither list.
	Ignored []string

	// NewSource and NewSink open a task. The context ends when the task is told to stop.
	NewSource func(ctx context.Context, task *SourceTask) (Source, error)
	NewSink   func(ctx context.Context, task *SinkTask) (Sink, error)

	// These are also called to validate a config, so they must be cheap and change nothing. They
	// return a [SettingError] for a fault that Settings cannot express.
	NewTransform func(cfg Config) (Transform, error)
	NewPredicate func(cfg Config) (Predicate, error)
	NewConverter func(cfg Config, part Part) (Converter, error)

	// The remaining fields are for connectors, and optional.

	// MaxTasks limits the number of tasks below tasks.max. 0 means no limit, so a source that does
	// not divide its work by [Task.ID] must set 1.
	MaxTasks int
	// ExactlyOnce promises that a source resumes exactly after the offsets of any batch that is not
	// partial, and that no two of its tasks read the same source partition.
	ExactlyOnce bool
	// Validate checks a config whose settings are each valid, before it is stored: whether they fit
	// together, and whether the other system accepts them. It changes nothing. It returns a
	// [SettingError], or several through errors.Join. What it logs as a warning is shown to the user
	// who sent the config.
	Validate func(ctx context.Context, c *Connector) error
	// ValidateOffset checks an offset that a user wants to store for a source.
	ValidateOffset func(cfg Config, offset SourceOffset) error
	// AlterOffsets is for a [Resumer]. It is called when a user changes the offsets of the stopped
	// sink, before the group's are changed, and makes the positions in the other system agree. The
	// map has the offset of the next record to write, or -1 to forget a partition; nil forgets all.
	AlterOffsets func(ctx context.Context, c *Connector, offsets map[TopicPartition]int64) error
}

// A Connector is what the worker provides to a connector.
type Connector struct {
	Name string
	// Config is valid, and has defaults and the values of config providers filled in.
	Config Config
	// Logger masks the config's secrets.
	Logger *slog.Logger
	// OpenFile is os.OpenFile, confined to the directories that the worker allows. A connector opens
	// every path from its config through it.
	OpenFile func(name string, flag int, perm os.FileMode) (*os.File, error)
	// ClientOptions connect a client to the worker's Kafka cluster. Few connectors need one.
	ClientOptions []kgo.Opt
}

// A Task is what the worker provides to each task of a connector.
type Task struct {
	Connector
	// ID is this task's number, from 0 to Count-1. If Count changes, all tasks are opened anew.
	ID, Count int
	// Metrics adds the labels "connector" and "task". What is registered is removed with the task.
	Metrics prometheus.Registerer
}

// Retriable marks an error as one that may pass by itself, such as a system that is down. It
// returns nil for nil.
//
// If Poll, Put or Flush returns one, the worker repeats the call with growing pauses for as long as
// it takes, and shows the error in the task's status. A transform, predicate or converter is retried
// for errors.retry.timeout, after which the task fails: the record is never skipped.
func Retriable(err error) error {
	if err == nil {
		return nil
	}
	return retriableError{err}
}

// IsRetriable reports whether err is, or wraps, a result of [Retriable].
func IsRetriable(err error) bool {
	_, ok := errors.AsType[retriableError](err)
	return ok
}

type retriableError struct{ error }

func (e retriableError) Unwrap() error { return e.error }
