package filter

import (
	"errors"
	"fmt"
	"reflect"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/parser"
)

// A bounded filter pays for what it builds or searches before it does so, in units of about one
// allocated byte. The language has a budget of its own, but only for +, string, ranges and literals.
const (
	budgetPerRecord = 64 << 20
	// elementCost is that of an element of a list or a map, and of a byte that may become one.
	elementCost = 16
	// A regular expression costs one unit for stepsPerUnit instructions on a byte.
	stepsPerUnit = 4
	// maxPatternSize bounds the instructions of all regular expressions. A repetition multiplies them.
	maxPatternSize = 10_000

	spendFunc = "$spend"
)

var errOverBudget = errors.New("the expression needs too much memory or time for this record; simplify it, or use moldau cat --where")

// allocating are the builtins that allocate in proportion to their argument.
var allocating = strings.Fields("upper lower split fromBase64 keys values date duration")

// CompileBounded is Compile for an expression that a server runs for a client. It fails on a record for
// which it would build more than about 64 MiB, or match regular expressions for more than seconds.
func CompileBounded(source string) (*Filter, error) {
	if err := checkPatterns(source); err != nil {
		return nil, err
	}
	if _, err := Compile(source); err != nil { // for the type errors that the meter's calls hide
		return nil, err
	}
	f, err := build(source, expr.AsBool(), expr.Patch(meter{}), expr.Function(spendFunc, spendOn))
	if err == nil {
		f.budget = budgetPerRecord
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

// A meter passes the operands of costly operations through $spend. It runs after the rewriter.
type meter struct{}

// Visit implements ast.Visitor.
func (meter) Visit(node *ast.Node) {
	switch n := (*node).(type) {
	case *ast.BinaryNode:
		if size := patternSize(n); size > 0 {
			charge(&n.Left, 1+size/stepsPerUnit)
		}
	case *ast.BuiltinNode:
		if slices.Contains(allocating, n.Name) {
			chargeArguments(n.Arguments, n.Name == "split")
		}
	case *ast.CallNode: // json, or a method such as timestamp.Format
		if !isName(n.Callee, fieldFunc) && !isName(n.Callee, stepFunc) {
			chargeArguments(n.Arguments, isName(n.Callee, "json"))
		}
	}
}

func chargeArguments(arguments []ast.Node, makesElements bool) {
	factor := 1
	if makesElements {
		factor = elementCost
	}
	for i := range arguments {
		charge(&arguments[i], factor)
	}
}

// charge leaves numbers and times alone, so that they keep their type and their speed.
func charge(operand *ast.Node, factor int) {
	if _, isNil := (*operand).(*ast.NilNode); isNil {
		return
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
	case map[string]any:
		size = len(operand) * elementCost
	}
	return args[1], args[0].(variables).state.budget.spend(int64(size) * int64(args[2].(int)))
}

// A budget is what an evaluation may still spend.
type budget int64

func (b *budget) spend(cost int64) error {
	if *b -= budget(cost); *b < 0 {
		return errOverBudget
	}
	return nil
}
