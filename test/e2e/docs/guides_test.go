//go:build manual && unix

package docs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// These variables tell a copy of the test binary, in a network namespace, which guide to follow.
const (
	guideVariable    = "DOCS_TEST_GUIDE"
	templateVariable = "DOCS_TEST_TEMPLATE"
)

func TestCommandsWorkInOrder(t *testing.T) {
	if page := os.Getenv(guideVariable); page != "" {
		if err := raiseLoopback(); err != nil {
			t.Fatal(err)
		}
		follow(t, page, os.Getenv(templateVariable))
		return
	}
	for _, program := range []string{"bash", "git", "make", "curl", "jq", "openssl", "kcat"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatalf("%v; install it to run the commands of the manual", err)
		}
	}
	template := builtRepository(t)
	t.Run("commands and flags exist", func(t *testing.T) {
		checkInvocations(t, filepath.Join(template, "bin", "moldau"))
	})
	canIsolate := isolated(exec.Command("true")).Run() == nil
	for _, page := range guides(t) {
		t.Run(page, func(t *testing.T) {
			if !canIsolate {
				follow(t, page, template)
				return
			}
			t.Parallel()
			followIsolated(t, page, template)
		})
	}
}

func followIsolated(t *testing.T, page, template string) {
	cmd := isolated(exec.Command(os.Args[0], "-test.run=^TestCommandsWorkInOrder$", fmt.Sprint("-test.v=", testing.Verbose())))
	cmd.Env = append(os.Environ(), guideVariable+"="+page, templateVariable+"="+template)
	output, err := cmd.CombinedOutput()
	t.Logf("%s", output)
	if err != nil {
		t.Error(err)
	}
}

// follow takes the steps of a page in a copy of template.
func follow(t *testing.T, page, template string) {
	s := &session{t: t, dir: linkTree(t, template), scratch: t.TempDir()}
	s.export("PATH", filepath.Join(template, "bin")+":"+os.Getenv("PATH"))
	s.export("KAFKA_LOGS", kafkaLogDir(t))
	steps := readSteps(t, page)
	for i, step := range steps {
		if err := s.do(step, steps[i+1:]); err != nil {
			t.Fatalf("%s:%d: %s %s\n%s%v", page, step.line, step.action, step.argument, step.text, err)
		}
	}
	for len(s.servers) > 0 {
		if err := s.interruptServer(); err != nil {
			t.Fatalf("%s: %v", page, err)
		}
	}
}
