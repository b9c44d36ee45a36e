package filter

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/expr-lang/expr/ast"
	"github.com/tidwall/gjson"
)

// The functions that the rewriter inserts. An expression cannot name them.
const (
	fieldFunc = "$field"
	stepFunc  = "$step"
)

// A rewriter turns fields of the key and the value into calls of $field, puts $step into loops, and
// rejects what a filter does not allow. It visits children before their parent, and never the nodes
// that it inserts.
type rewriter struct {
	filter *Filter
	source []rune
	err    error
}

// Visit implements ast.Visitor.
func (r *rewriter) Visit(node *ast.Node) {
	if r.err != nil {
		return
	}
	switch n := (*node).(type) {
	case *ast.IdentifierNode:
		r.filter.asText[n.Value]++
		r.filter.usesKey = r.filter.usesKey || n.Value == "key"
		r.filter.usesValue = r.filter.usesValue || n.Value == "value"
		r.filter.usesHeaders = r.filter.usesHeaders || n.Value == "headers"
		if strings.HasPrefix(n.Value, "$") {
			r.err = fmt.Errorf("unknown name %s", shorten(n.Value))
		}
	case *ast.MemberNode:
		r.member(node, n)
	case *ast.BinaryNode:
		r.checkOperands(n)
	case *ast.BuiltinNode:
		if !slices.Contains(builtins, n.Name) { // the parser accepts those with a predicate even if they are disabled
			r.err = fmt.Errorf("the function %s is not available in a filter", n.Name)
		}
	case *ast.VariableDeclaratorNode:
		r.err = errors.New("let is not available in a filter")
	case *ast.PredicateNode:
		if loopDepth(n) > maxLoopDepth {
			r.err = fmt.Errorf("loops are nested more than %d deep", maxLoopDepth)
		}
		n.Node = &ast.SequenceNode{Nodes: []ast.Node{call(stepFunc), n.Node}}
	}
}

// member starts a path at key or value, and extends it for as long as the steps are literals.
func (r *rewriter) member(node *ast.Node, n *ast.MemberNode) {
	if id, ok := n.Node.(*ast.IdentifierNode); ok && (id.Value == "key" || id.Value == "value") {
		r.filter.asText[id.Value]--
		ast.Patch(&n.Node, call(fieldFunc, &ast.IntegerNode{Value: len(r.filter.paths)}))
		r.filter.paths = append(r.filter.paths, path{ofKey: id.Value == "key"})
	}
	field, ok := n.Node.(*ast.CallNode)
	if !ok || !isName(field.Callee, fieldFunc) || n.Method {
		return
	}
	var step string
	switch property := n.Property.(type) {
	case *ast.StringNode:
		step = gjson.Escape(property.Value)
	case *ast.IntegerNode:
		step = strconv.Itoa(property.Value)
	default:
		return
	}
	p := &r.filter.paths[field.Arguments[1].(*ast.IntegerNode).Value]
	p.steps = append(p.steps, step)
	*node = field
}

func (r *rewriter) checkOperands(n *ast.BinaryNode) {
	switch n.Operator {
	case "matches":
		if _, literal := n.Right.(*ast.StringNode); !literal {
			r.err = errors.New("the pattern of matches must be text in quotes")
		}
	case "==", "!=", "<", "<=", ">", ">=", "in":
		r.makeExact(&n.Left)
		r.makeExact(&n.Right)
		// The language would find key == 7 false for every record, without an error.
		for _, pair := range [][2]ast.Node{{n.Left, n.Right}, {n.Right, n.Left}} {
			if isText(pair[0]) && isNumber(pair[1]) {
				name := shorten(pair[0].String())
				r.err = fmt.Errorf("%s is text and is compared with a number; put the number in quotes, or write int(%s)", name, name)
			}
		}
	}
}

// isText reports whether n is the key, the value or a header.
func isText(n ast.Node) bool {
	if member, ok := n.(*ast.MemberNode); ok {
		return isName(member.Node, "headers")
	}
	return isName(n, "key") || isName(n, "value")
}

// isNumber reports whether n is a number, or a list that has one.
func isNumber(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.IntegerNode, *ast.FloatNode:
		return true
	case *ast.UnaryNode:
		return isNumber(n.Node)
	case *ast.ArrayNode:
		return slices.ContainsFunc(n.Nodes, isNumber)
	}
	return false
}

func isName(n ast.Node, name string) bool {
	id, ok := n.(*ast.IdentifierNode)
	return ok && id.Value == name
}

// call returns a call of an inserted function, which gets the variables as its first argument.
func call(name string, args ...ast.Node) *ast.CallNode {
	return &ast.CallNode{Callee: &ast.IdentifierNode{Value: name}, Arguments: append([]ast.Node{&ast.IdentifierNode{Value: "$env"}}, args...)}
}

// loopDepth returns how deep loops are nested in a predicate, counting its own.
func loopDepth(predicate *ast.PredicateNode) int {
	deepest := 0
	ast.Find(predicate.Node, func(n ast.Node) bool {
		if inner, ok := n.(*ast.PredicateNode); ok {
			deepest = max(deepest, loopDepth(inner))
		}
		return false
	})
	return deepest + 1
}
