//go:build compat

package compat

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// This needs no helm; helm_test.go renders the values.
func TestReleasedChartValuesStillExist(t *testing.T) {
	t.Parallel()
	released := chartValues(t, latest.Source(t))
	if missing := missingFrom(released, []string{"values.yaml: .data.replicas", "values.schema.json: .data.replicas = 3"}); len(missing) > 0 {
		t.Fatalf("did not find %q in %q", missing, released)
	}
	for _, value := range missingFrom(chartValues(t, repoRoot(t)), released) {
		t.Errorf("%s is gone", value)
	}
}

func chartOf(source string) string { return filepath.Join(source, "deploy", "helm") }

// chartValues lists the keys that have a default, and the keys and choices that the schema allows.
func chartValues(t *testing.T, source string) []string {
	t.Helper()
	var schema valuesSchema
	var defaults any
	testkit.Must(t, json.Unmarshal([]byte(readFile(t, chartOf(source), "values.schema.json")), &schema))
	testkit.Must(t, yaml.Unmarshal([]byte(readFile(t, chartOf(source), "values.yaml")), &defaults))
	return append(schema.allowed("values.schema.json: "), keyPaths("values.yaml: ", defaults)...)
}

type valuesSchema struct {
	Properties map[string]valuesSchema
	Items      *valuesSchema
	Enum       []any
}

func (s valuesSchema) allowed(path string) []string {
	all := []string{path}
	for _, choice := range s.Enum {
		all = append(all, fmt.Sprint(path, " = ", choice))
	}
	for key, inner := range s.Properties {
		all = append(all, inner.allowed(path+"."+key)...)
	}
	if s.Items != nil {
		all = append(all, s.Items.allowed(path+"[]")...)
	}
	return all
}

func keyPaths(path string, value any) []string {
	all := []string{path}
	block, _ := value.(map[string]any)
	for key, inner := range block {
		all = append(all, keyPaths(path+"."+key, inner)...)
	}
	return all
}
