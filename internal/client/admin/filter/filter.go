package filter

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/file"
	"github.com/expr-lang/expr/vm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	maxSourceBytes = 16 << 10
	maxNodes       = 2000
	maxLoopDepth   = 3
	// maxLoopTime bounds the loops over one record. A count of iterations would not, because one
	// iteration may scan the whole record.
	maxLoopTime = time.Second
	// maxMessageBytes bounds an error's text, which may quote the record.
	maxMessageBytes = 200
)

// builtins are the functions of the language that an expression may call. None takes more than linear
// time, or builds a value that contains another several times.
var builtins = strings.Fields(`all any none one count filter find sum len type abs ceil floor round min max int float string
	trimPrefix trimSuffix upper lower split indexOf hasPrefix hasSuffix fromBase64 keys values first last get now date duration`)

// A Filter is a compiled expression.
type Filter struct {
	search   *search // if it is set, there is no program
	program  *vm.Program
	paths    []path // the JSON fields that the program reads, by the index that it passes to $field
	loopTime time.Duration
	budget   int64 // for each record
	bounded  bool  // it has a meter

	usesKey, usesValue, usesHeaders bool
	// asText counts the uses of key and of value without a field. Only those need a copy as a string.
	asText map[string]int
}

// variables is what an expression sees of a record.
type variables struct {
	Topic       string         `expr:"topic"`
	Partition   int            `expr:"partition"`
	Offset      int            `expr:"offset"`
	Timestamp   time.Time      `expr:"timestamp"`
	TimestampMs int            `expr:"timestamp_ms"`
	Key         any            `expr:"key"`
	Value       any            `expr:"value"`
	Headers     map[string]any `expr:"headers"`

	state *evaluation
}

// evaluation is the state of one call of Match.
type evaluation struct {
	key, value   document
	loopDeadline time.Time // zero before the first iteration
	budget       allowance
	machine      vm.VM
	variables    variables
}

// evaluations saves a scan most of the allocations for each record.
var evaluations = sync.Pool{New: func() any { return new(evaluation) }}

// Compile checks and compiles an expression. Its error is one line that names the place.
func Compile(source string) (*Filter, error) { return build(source, expr.AsBool()) }

// CompileValue is Compile for an expression of any type, to be run with [Filter.Eval].
func CompileValue(source string) (*Filter, error) { return build(source, expr.AsAny()) }

func build(source string, resultType expr.Option, more ...expr.Option) (*Filter, error) {
	switch {
	case strings.TrimSpace(source) == "":
		return nil, errors.New("the expression is empty")
	case len(source) > maxSourceBytes:
		return nil, fmt.Errorf("the expression is longer than %d bytes", maxSourceBytes)
	}
	f := &Filter{loopTime: maxLoopTime, budget: math.MaxInt64, asText: map[string]int{}}
	rewriter := &rewriter{filter: f, source: []rune(source)}
	opts := []expr.Option{
		expr.Env(&variables{}), resultType, expr.MaxNodes(maxNodes), expr.Patch(rewriter), expr.DisableAllBuiltins(),
		expr.Function(fieldFunc, f.field), expr.Function(stepFunc, f.step), expr.Function("json", decodeArgument, new(func(string) any)),
		expr.Function("trim", trim, new(func(string) string), new(func(string, string) string)),
	}
	for _, name := range builtins {
		opts = append(opts, expr.EnableBuiltin(name))
	}
	program, err := expr.Compile(source, append(opts, more...)...)
	if rewriter.err != nil {
		return nil, rewriter.err
	}
	if err != nil {
		return nil, explainCompileError(err)
	}
	f.program = program
	return f, nil
}

func explainCompileError(err error) error {
	at, ok := errors.AsType[*file.Error](err)
	if !ok {
		return fmt.Errorf("the expression must be a condition, such as value.id == 7 (%w)", err)
	}
	advice := ""
	switch {
	case strings.HasPrefix(at.Message, "unknown name"):
		advice = "; a record has key, value, headers, topic, partition, offset, timestamp and timestamp_ms, and text needs quotes"
	case strings.Contains(at.Message, "value out of range"):
		advice = "; put an integer beyond 64 bits in quotes"
	case strings.Contains(at.Message, `Operator("=")`):
		advice = "; compare with =="
	}
	return fmt.Errorf("%s at character %d%s", shorten(at.Message), at.From+1, advice)
}

// Match reports whether the expression is true of r. An error means that it is neither true nor false,
// for example because the value is not JSON or a missing field was compared with a number. It concerns
// only this record: the caller decides whether to go on, and should tell the user.
func (f *Filter) Match(r *kgo.Record) (bool, error) { return f.MatchContext(context.Background(), r) }

// MatchContext is Match for a server. A filter of CompileBounded takes its memory from budget.Memory, for
// the principal of ctx, and stops when ctx ends.
func (f *Filter) MatchContext(ctx context.Context, r *kgo.Record) (bool, error) {
	result, err := f.eval(ctx, r, true)
	return result == true, err
}

// Uses reports which parts of a record the expression reads. A caller need not fill in the others.
func (f *Filter) Uses() (key, value, headers bool) { return f.usesKey, f.usesValue, f.usesHeaders }

// Eval returns the value of the expression for r.
func (f *Filter) Eval(r *kgo.Record) (any, error) { return f.eval(context.Background(), r, false) }

// eval returns a result that may share memory with r if transient is set. The error never does.
func (f *Filter) eval(ctx context.Context, r *kgo.Record, transient bool) (any, error) {
	if f.search != nil {
		return f.search.matches(r), nil
	}
	state := evaluations.Get().(*evaluation)
	defer evaluations.Put(state)
	state.key = document{name: "key", raw: r.Key, transient: transient}
	state.value = document{name: "value", raw: r.Value, transient: transient}
	state.loopDeadline = time.Time{}
	state.budget = allowance{left: f.budget, time: f.loopTime}
	if f.bounded {
		state.budget.ctx = ctx
	}
	defer state.budget.release()
	if err := state.budget.reserve(f.copiedBytes(r)); err != nil {
		return nil, err
	}
	state.variables = f.variablesOf(r, state)
	result, err := state.machine.Run(f.program, &state.variables)
	if state.budget.refused != nil {
		return nil, state.budget.refused
	}
	if at, ok := errors.AsType[*file.Error](err); ok {
		if strings.Contains(at.Message, "<nil>") || strings.Contains(at.Message, "is nil") {
			return nil, fmt.Errorf("a field is missing or null (%s); test it with != nil first", shorten(at.Message))
		}
		return nil, errors.New(shorten(at.Message))
	}
	return result, err
}

// copiedBytes returns about how much of r the expression gets as text.
func (f *Filter) copiedBytes(r *kgo.Record) (bytes int64) {
	if f.usesKey {
		bytes += int64(len(r.Key))
	}
	if f.usesValue {
		bytes += int64(len(r.Value))
	}
	if f.usesHeaders {
		for _, h := range r.Headers {
			bytes += int64(len(h.Value)) + 4*elementCost
		}
	}
	return bytes
}

func (f *Filter) variablesOf(r *kgo.Record, state *evaluation) variables {
	v := variables{
		Topic: r.Topic, Partition: int(r.Partition), Offset: int(r.Offset), Timestamp: r.Timestamp, TimestampMs: int(r.Timestamp.UnixMilli()),
		state: state,
	}
	if f.usesKey && f.asText["key"] > 0 {
		v.Key = text(r.Key)
	}
	if f.usesValue && f.asText["value"] > 0 {
		v.Value = text(r.Value)
	}
	if f.usesHeaders {
		v.Headers = make(map[string]any, len(r.Headers))
		for _, h := range r.Headers {
			v.Headers[h.Key] = text(h.Value)
		}
	}
	return v
}

// field implements $field($env, INDEX).
func (f *Filter) field(args ...any) (any, error) {
	state, p := args[0].(*variables).state, f.paths[args[1].(int)]
	if p.ofKey {
		return state.key.get(p, &state.budget)
	}
	return state.value.get(p, &state.budget)
}

// step implements $step($env), which precedes each iteration of a loop.
func (f *Filter) step(args ...any) (any, error) {
	state, now := args[0].(*variables).state, time.Now()
	if state.loopDeadline.IsZero() {
		state.loopDeadline = now.Add(f.loopTime)
	} else if now.After(state.loopDeadline) {
		return nil, fmt.Errorf("the loops of the expression took over %v", f.loopTime)
	}
	return nil, nil
}

func text(b []byte) any {
	if b == nil {
		return nil
	}
	return string(b)
}

func shorten(message string) string {
	if len(message) > maxMessageBytes {
		message = strings.ToValidUTF8(message[:maxMessageBytes], "") + "..."
	}
	return strings.ReplaceAll(message, "\n", " ")
}
