package main

import (
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// publicPackages are the Go packages that users import. A release may lack some of them.
var publicPackages = []string{"connect", "connect/connecttest", "connect/datagen", "connect/file", "connect/hdfs", "connect/mirror", "connect/postgres", "connect/s3", "connect/search", "connect/web", "connect/sqlsink", "connect/worker", "embedded", "serde", "streams", "streams/streamstest"}

// describeGoAPI adds every exported function, method, type, field, constant and variable.
func describeGoAPI(t *testing.T, f facts) {
	for _, dir := range publicPackages {
		paths, _ := filepath.Glob(filepath.Join("../..", dir, "*.go"))
		fset := token.NewFileSet()
		var files []*ast.File
		for _, path := range slices.DeleteFunc(paths, func(p string) bool { return strings.HasSuffix(p, "_test.go") }) {
			file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, file)
		}
		pkg, err := doc.NewFromFiles(fset, files, dir)
		if err != nil {
			t.Fatal(err)
		}
		prefix := "go " + dir + "."
		describeDecls(f, prefix, pkg.Funcs, slices.Concat(pkg.Consts, pkg.Vars))
		for _, typ := range pkg.Types {
			describeType(f, prefix+typ.Name, typ.Decl.Specs[0].(*ast.TypeSpec))
			describeDecls(f, prefix, typ.Funcs, slices.Concat(typ.Consts, typ.Vars))
			describeDecls(f, prefix+typ.Name+".", typ.Methods, nil)
		}
	}
}

func describeDecls(f facts, prefix string, funcs []*doc.Func, values []*doc.Value) {
	for _, fn := range funcs {
		sig := fn.Decl.Type
		f.add(prefix+fn.Name, "typeparams="+fieldTypes(sig.TypeParams), "params="+fieldTypes(sig.Params), "results="+fieldTypes(sig.Results))
	}
	for _, v := range values {
		for _, name := range v.Names {
			f.add(prefix+name, v.Decl.Tok.String())
		}
	}
}

func describeType(f facts, subject string, spec *ast.TypeSpec) {
	f.add(subject, "typeparams="+fieldTypes(spec.TypeParams))
	switch typ := spec.Type.(type) {
	case *ast.StructType:
		for _, field := range typ.Fields.List {
			for _, name := range field.Names {
				f.add(subject, name.Name+"="+types.ExprString(field.Type))
			}
		}
	case *ast.InterfaceType:
		// As a whole, because a further method would break users' implementations.
		f.add(subject, types.ExprString(typ))
	}
}

// fieldTypes leaves out the names, which callers do not depend on.
func fieldTypes(fields *ast.FieldList) string {
	if fields == nil {
		return ""
	}
	var list []string
	for _, field := range fields.List {
		list = append(list, slices.Repeat([]string{types.ExprString(field.Type)}, max(len(field.Names), 1))...)
	}
	return strings.Join(list, ",")
}

func TestGoAPIIsDescribed(t *testing.T) {
	f := facts{}
	describeGoAPI(t, f)
	for subject, want := range map[string]string{
		"go streams.From":         "params=*Builder,Topic[K, V]",
		"go streams.Stream.Count": "results=Table[K, int64]",
		"go streams.Record":       "NullKey=bool",
		"go streams.String":       "var",
		"go embedded.Nodes":       "params=int",
	} {
		if !slices.Contains(f[subject], want) {
			t.Errorf("%s has %q, want %q among them", subject, f[subject], want)
		}
	}
}
