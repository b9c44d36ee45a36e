// Command typecheck type-checks the module in the current directory for other operating systems.
//
//	typecheck darwin windows
//
// It works from source and compiles nothing, so it takes seconds even with an empty build cache,
// whereas go vet first compiles every dependency for each system.
package main

import (
	"fmt"
	"os"

	"golang.org/x/tools/go/packages"
)

func main() {
	for _, system := range os.Args[1:] {
		if err := check(system); err != nil {
			fmt.Fprintf(os.Stderr, "typecheck: GOOS=%s: %v\n", system, err)
			os.Exit(1)
		}
	}
}

func check(system string) error {
	loaded, err := packages.Load(&packages.Config{
		Mode: packages.LoadAllSyntax,
		Env:  append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0"),
	}, "./...")
	if err != nil {
		return err
	}
	if n := packages.PrintErrors(loaded); n > 0 {
		return fmt.Errorf("%d errors", n)
	}
	return nil
}
