package filter

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"regexp/syntax"
	"slices"
	"strings"
	"time"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/parser"

	"github.com/moldau/moldau/internal/base/budget"
)

// A bounded filter pays for what it builds or searches before it does so, in units of about one
// allocated byte. The language has a budget of its own, but only for +, string, ranges and literals.
const (
	budgetPerRecord = 64 << 20
	// elementCost is that of an element of a list or a map, and of a byte that may become one.
	elementCost = 16
	// quotingCost is that of a byte that an error may quote.
	quotingCost = 8
	// timedBytesMin is the size from which the work on an operand is worth a look at the clock.
	timedBytesMin = 4 << 10
	// A regular expression costs one unit for stepsPerUnit instructions on a byte.
	stepsPerUnit = 4
	// maxPatternSize bounds the instructions of all regular expressions. A repetition multiplies them.
	maxPatternSize = 10_000

	spendFunc = "$spend"
)

var errOverBudget = errors.New("the expression needs too much memory or time for this record; simplify it, or use moldau cat --where")

// allocating has the cost of a byte for the functions that allocate in proportion to their argument.
// The others, and the operators, take time in proportion to it, and cost only a look at the clock.
var allocating = map[string]int{
	"upper": 1, "lower": 1, "fromBase64": 1, "keys": 1, "values": 1, "date": 1, "duration": 1,
	"int": quotingCost, "float": quotingCost, "split": elementCost, "json": elementCost,
}

// selecting are the operators that do not look into their operands.
var selecting = strings.Fields("&& || and or ??")

// CompileBounded is Compile for an expression that a server runs for a client. It fails on a record for
// which it would build more than about 64 MiB, or work for more than seconds.
func CompileBounded(source string) (*Filter, error) {
	if err := checkPatterns(source); err != nil {
		return nil, err
	}
	if _, err := Compile(source); err != nil { // for the type errors that the meter's calls hide
		return nil, err
	}
	f, err := build(source, expr.AsBool(), expr.Patch(meter{}), expr.Function(spendFunc, spendOn))
	if err == nil {
		f.budget, f.bounded = budgetPerRecord, true
	}
	return f, err
}

// checkPatterns runs before the compiler, which expands repetitions. It leaves other errors to that.
func checkPatterns(source string) error {
	if len(source) > maxSourceBytes {
		return nil
	}
	size := 0
	if tree, err := parser.Parse(source); err == nil {
		ast.Find(tree.Node, func(n ast.Node) bool {
			size += patternSize(n)
			return false
		})
	}
	if size > maxPatternSize {
		return fmt.Errorf("the patterns of matches have more than %d terms with their repetitions; shorten them", maxPatternSize)
	}
	return nil
}

// patternSize estimates the instructions of the pattern if n is a use of matches, and is otherwise 0.
func patternSize(n ast.Node) int {
	if use, ok := n.(*ast.BinaryNode); ok && use.Operator == "matches" {
		if pattern, ok := use.Right.(*ast.StringNode); ok {
			if re, err := syntax.Parse(pattern.Value, syntax.Perl); err == nil {
				return expandedSize(re)
			}
		}
	}
	return 0
}

func expandedSize(re *syntax.Regexp) int {
	size := 1
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, sub := range re.Sub {
		size += expandedSize(sub)
	}
	return size * max(1, re.Min, re.Max)
}

// A meter passes the operands of every function and operator through $spend. It runs after the rewriter.
type meter struct{}

// Visit implements ast.Visitor.
func (meter) Visit(node *ast.Node) {
	switch n := (*node).(type) {
	case *ast.BinaryNode:
		if size := patternSize(n); size > 0 {
			charge(&n.Left, 1+size/stepsPerUnit)
		} else if !slices.Contains(selecting, n.Operator) {
			charge(&n.Left, 0)
			charge(&n.Right, 0)
		}
	case *ast.BuiltinNode:
		chargeArguments(n.Arguments, allocating[n.Name])
	case *ast.CallNode: // json, trim, or a method such as timestamp.Format
		switch callee, _ := n.Callee.(*ast.IdentifierNode); {
		case callee == nil:
			chargeArguments(n.Arguments, 1)
		case callee.Value != fieldFunc && callee.Value != stepFunc:
			chargeArguments(n.Arguments, allocating[callee.Value])
		}
	}
}

func chargeArguments(arguments []ast.Node, factor int) {
	isPredicate := func(n ast.Node) bool { _, ok := n.(*ast.PredicateNode); return ok }
	if slices.ContainsFunc(arguments, isPredicate) {
		return // a loop, which $step bounds
	}
	for i := range arguments {
		charge(&arguments[i], factor)
	}
}

// charge leaves numbers and times alone, so that they keep their type and their speed.
func charge(operand *ast.Node, factor int) {
	switch (*operand).(type) {
	case *ast.NilNode:
		return
	case *ast.StringNode, *ast.ArrayNode: // the compiler optimizes these, and the source bounds their length
		if factor == 0 {
			return
		}
	}
	switch (*operand).Type().Kind() {
	case reflect.String, reflect.Slice, reflect.Map, reflect.Interface:
		ast.Patch(operand, call(spendFunc, *operand, &ast.IntegerNode{Value: factor}))
	}
}

// spendOn implements $spend($env, OPERAND, FACTOR), which returns the operand.
func spendOn(args ...any) (any, error) {
	var size int
	switch operand := args[1].(type) {
	case string:
		size = len(operand)
	case []byte:
		size = len(operand)
	case []any:
		size = len(operand) * elementCost
	case []string:
		size = len(operand) * elementCost
	case map[string]any:
		size = len(operand) * elementCost
	}
	return args[1], args[0].(*variables).state.budget.work(size, int64(size)*int64(args[2].(int)))
}

// An allowance is what an evaluation may still spend.
type allowance struct {
	left int64

	// ctx is nil for an evaluation that is not bounded.
	ctx      context.Context
	time     time.Duration
	deadline time.Time // zero before the first large operand
	spent    int64
	memory   *budget.Hold // nil until unreservedBytes are spent
	refused  error        // of ctx or of memory
}

// unreservedBytes is how far an evaluation may be ahead of its part of budget.Memory.
const unreservedBytes = 256 << 10

// work pays for an operation on so many bytes.
func (a *allowance) work(bytes int, cost int64) error {
	if a.ctx != nil && bytes >= timedBytesMin {
		if err := a.checkTime(); err != nil {
			return err
		}
	}
	return a.spend(cost)
}

func (a *allowance) checkTime() error {
	now := time.Now()
	if a.deadline.IsZero() {
		a.deadline = now.Add(a.time)
	} else if !now.Before(a.deadline) {
		return errOverBudget
	}
	a.refused = a.ctx.Err()
	return a.refused
}

func (a *allowance) spend(cost int64) error {
	a.left -= cost
	if a.left < 0 {
		return errOverBudget
	}
	return a.reserve(cost)
}

func (a *allowance) reserve(bytes int64) error {
	a.spent += bytes
	if a.ctx == nil || a.spent < unreservedBytes {
		return nil
	}
	if a.memory == nil {
		a.memory = budget.Memory.Hold(a.ctx)
	}
	a.refused = a.memory.Grow(a.ctx, a.spent)
	a.spent = 0
	return a.refused
}

func (a *allowance) release() {
	if a.memory != nil {
		a.memory.Release()
	}
}
