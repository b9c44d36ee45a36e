// Command typecheck type-checks the module in the current directory for other operating systems.
//
//	typecheck [-dependencies] darwin windows
//
// It works from source and compiles nothing, whereas go vet first compiles every dependency for
// each system. Of the dependencies it reads only the declarations, unless -dependencies is set.
package main

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	dependencies := flag.Bool("dependencies", false, "also check the function bodies of the dependencies")
	flag.Parse()
	for _, system := range flag.Args() {
		if err := check(system, *dependencies); err != nil {
			fmt.Fprintf(os.Stderr, "typecheck: GOOS=%s: %v\n", system, err)
			os.Exit(1)
		}
	}
}

func check(system string, dependencies bool) error {
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	config := &packages.Config{
		Mode: packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedModule | packages.NeedTypes | packages.NeedSyntax,
		Env:  append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0"),
	}
	if !dependencies {
		config.ParseFile = parseBodiesBelow(root)
	}
	loaded, err := packages.Load(config, "./...")
	if err != nil {
		return err
	}
	if !dependencies {
		loaded = withoutImports(loaded)
	}
	if n := packages.PrintErrors(loaded); n > 0 {
		return fmt.Errorf("%d errors", n)
	}
	return nil
}

// parseBodiesBelow returns a parser that drops the function bodies of files outside root.
func parseBodiesBelow(root string) func(*token.FileSet, string, []byte) (*ast.File, error) {
	return func(files *token.FileSet, name string, source []byte) (*ast.File, error) {
		file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
		if err != nil || strings.HasPrefix(name, root+string(filepath.Separator)) {
			return file, err
		}
		for _, declaration := range file.Decls {
			if function, ok := declaration.(*ast.FuncDecl); ok {
				function.Body = nil
			}
		}
		return file, nil
	}
}

// withoutImports hides the dependencies from PrintErrors: without their bodies, they have errors
// such as unused imports.
func withoutImports(loaded []*packages.Package) []*packages.Package {
	for _, p := range loaded {
		p.Imports = nil
	}
	return loaded
}
