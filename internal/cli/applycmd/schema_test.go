package applycmd

import (
	"bytes"
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/cli/display"
)

//go:generate go test -run TestPublishedSchema -rewrite

var rewrite = flag.Bool("rewrite", false, "rewrite the published JSON Schema")

const schemaFile = "../../../docs/reference/apply.schema.json"

func TestPublishedSchema(t *testing.T) {
	var want bytes.Buffer
	if err := display.PrintJSON(&want, apply.Schema(sections)); err != nil {
		t.Fatal(err)
	}
	if *rewrite {
		if err := os.WriteFile(schemaFile, want.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(schemaFile); err != nil || !bytes.Equal(got, want.Bytes()) {
		t.Errorf("%s is out of date (%v); run make docs", schemaFile, err)
	}
}

// excerpt returns the text of a file between two marks.
func excerpt(t testing.TB, file, from, to string) string {
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(content), from)
	text, _, _ := strings.Cut(rest, to)
	return text
}

func referenceExample(t testing.TB) string {
	return excerpt(t, "../../../docs/reference/apply.md", "```yaml\n", "```")
}

func TestSchemaAgreesWithLoader(t *testing.T) {
	schema, err := jsonschema.NewCompiler().Compile(schemaFile)
	if err != nil {
		t.Fatal(err)
	}
	export := excerpt(t, "../testdata/kafka/apply.txtar", "-- export.yaml --\n", "\n-- ") // that script compares it with a real one
	for text, valid := range map[string]bool{
		export:              true,
		referenceExample(t): true,
		strings.Replace(export, "version: 1\n", "", 1):               false,
		strings.Replace(export, "topics:", "topic:", 1):              false,
		strings.Replace(export, "replicas:", "replica:", 1):          false,
		strings.Replace(export, "partitions: 2", "partitions: 0", 1): false,
		strings.Replace(export, "[write]", "[produce]", 1):           false,
		strings.Replace(export, "    resource: cluster\n", "", 1):    false,
	} {
		var tree any
		if err := yaml.Unmarshal([]byte(text), &tree); err != nil {
			t.Fatal(err)
		}
		if bySchema, byLoader := schema.Validate(tree), load(text); (bySchema == nil) != valid || (byLoader == nil) != valid {
			t.Errorf("want valid=%v; the schema says %v, and the loader %v, of\n%s", valid, bySchema, byLoader, text)
		}
	}
}
