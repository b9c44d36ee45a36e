package arch

import (
	"go/ast"
	"go/build/constraint"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// brokerTests are the packages whose test binaries link the whole broker. Each such link takes
// seconds, and is repeated after any change in the broker.
var brokerTests = []string{
	"cmd/moldau",
	"embedded",
	"examples/schemas",
	"internal/broker",
	"internal/cli",
	"internal/security/kerberos/gssapi",
	"sim",
	"sim/scale/onebroker",
	"sim/whole",
	"streams/internal/integration",
	"test/compat/oracle",
	"test/integration/cluster",
	"test/integration/connect",
	"test/integration/services",
}

// inMakeTest reports whether make test compiles the file on Linux.
func (s *source) inMakeTest() bool {
	line, _, _ := strings.Cut(s.text, "\n")
	expr, err := constraint.Parse(line)
	return err != nil || expr.Eval(func(tag string) bool { return tag == "linux" || tag == "unix" || tag == "synctests" })
}

// ownImports returns the directories of this module that the file imports.
func (s *source) ownImports() (dirs []string) {
	for _, im := range s.file.Imports {
		path, _ := strconv.Unquote(im.Path.Value)
		if dir, ours := strings.CutPrefix(path, module); ours {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// uses returns those of the names, such as net.Dial, that occur in the file's code.
func (s *source) uses(names ...string) (found []string) {
	ast.Inspect(s.file, func(n ast.Node) bool {
		if selector, ok := n.(*ast.SelectorExpr); ok {
			if pkg, ok := selector.X.(*ast.Ident); ok && slices.Contains(names, pkg.Name+"."+selector.Sel.Name) {
				found = append(found, pkg.Name+"."+selector.Sel.Name)
			}
		}
		return true
	})
	return found
}

// importGraph has what the non-test files of each directory import.
type importGraph map[string][]string

func (g importGraph) reaches(from []string, to string, seen map[string]bool) bool {
	return slices.ContainsFunc(from, func(dir string) bool {
		if seen[dir] {
			return false
		}
		seen[dir] = true
		return dir == to || g.reaches(g[dir], to, seen)
	})
}

func TestFewTestsLinkTheBroker(t *testing.T) {
	product, tests := importGraph{}, importGraph{}
	for _, s := range sources(t) {
		switch {
		case !s.inMakeTest():
		case s.isTest():
			tests[s.dir] = append(tests[s.dir], append(s.ownImports(), s.dir)...)
		default:
			product[s.dir] = append(product[s.dir], s.ownImports()...)
		}
	}
	var linking []string
	for dir, imports := range tests {
		if product.reaches(imports, "internal/broker", map[string]bool{}) {
			linking = append(linking, dir)
		}
	}
	if slices.Sort(linking); !slices.Equal(linking, brokerTests) {
		t.Errorf("the tests of these packages link the whole broker:\n%q\nbut brokerTests lists these; move the tests into one of them:\n%q", linking, brokerTests)
	}
}

func TestClustersComeFromTheHarness(t *testing.T) {
	for _, s := range sources(t) {
		if !s.isTest() || !s.inMakeTest() || s.dir == "embedded" || strings.HasPrefix(s.dir, "examples/") {
			continue
		}
		for _, name := range s.uses("embedded.Start", "inproc.Cluster") {
			t.Errorf("%s uses %s: use test/harness/testcluster or testnodes, which keep brokers off the real clock", s.path, name)
		}
	}
}

// realSockets are the product's packages that may use the operating system's network directly.
var realSockets = []string{
	"internal/base/sockets",
	"internal/broker/inproc", // reserves ports
	"internal/broker/server", // sets socket options
	"internal/cli/clitest",   // a fake broker for tests
}

func TestTheProductDialsThroughSockets(t *testing.T) {
	for _, s := range sources(t) {
		group := groupOf(groups, s.dir)
		if s.isTest() || group == nil || group.name == "tests" || group.name == "examples" || slices.Contains(realSockets, s.dir) {
			continue
		}
		for _, name := range s.uses("net.Dial", "net.DialTimeout", "net.Dialer", "net.Listen", "net.ListenTCP", "net.ListenConfig", "tls.Dial", "tls.Dialer", "tls.Listen") {
			t.Errorf("%s uses %s: use internal/base/sockets, so that tests can run it in virtual time", s.path, name)
		}
	}
}
