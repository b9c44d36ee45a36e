package filter

import (
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/expr-lang/expr/ast"
)

// The language compares an integer with a float as two floats, which makes neighbours above 2^53 equal.
// So in a comparison a large whole number is an integer, however it is written. Elsewhere it stays a
// float, with which arithmetic cannot overflow.

// largeInteger returns the value of a number such as 9007199254740993.0 or 1e18.
func largeInteger(literal string) (_ int, ok bool) {
	const literalBytesMax = 64
	f, err := strconv.ParseFloat(literal, 64)
	if err != nil || math.Abs(f) < 1<<53 || math.Abs(f) > 1<<63 || len(literal) > literalBytesMax {
		return 0, false
	}
	exact, ok := new(big.Rat).SetString(literal)
	if !ok || !exact.IsInt() {
		return 0, false
	}
	n, err := strconv.Atoi(exact.Num().String())
	return n, err == nil
}

// makeExact rewrites an operand of a comparison.
func (r *rewriter) makeExact(operand *ast.Node) {
	switch n := (*operand).(type) {
	case *ast.FloatNode:
		at := n.Location()
		if value, ok := largeInteger(strings.ReplaceAll(string(r.source[at.From:at.To]), "_", "")); ok {
			ast.Patch(operand, &ast.IntegerNode{Value: value})
		}
	case *ast.UnaryNode:
		r.makeExact(&n.Node)
	case *ast.ArrayNode:
		for i := range n.Nodes {
			r.makeExact(&n.Nodes[i])
		}
	case *ast.CallNode:
		if isName(n.Callee, fieldFunc) {
			r.filter.paths[n.Arguments[1].(*ast.IntegerNode).Value].compared = true
		}
	}
}
