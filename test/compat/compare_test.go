//go:build compat

package compat

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"testing"
)

// missingFrom returns the elements of want that got lacks, sorted and without duplicates.
func missingFrom(got, want []string) []string {
	missing := map[string]bool{}
	for _, s := range want {
		missing[s] = true
	}
	for _, s := range got {
		delete(missing, s)
	}
	return slices.Sorted(maps.Keys(missing))
}

// flattenJSON returns the scalar values of a JSON document by path, such as ".members.0".
func flattenJSON(t *testing.T, document string) map[string]any {
	t.Helper()
	var root any
	if err := json.Unmarshal([]byte(document), &root); err != nil {
		t.Fatalf("%v: %s", err, document)
	}
	found := map[string]any{}
	var walk func(string, any)
	walk = func(path string, value any) {
		switch value := value.(type) {
		case map[string]any:
			for key, inner := range value {
				walk(path+"."+key, inner)
			}
		case []any:
			for i, inner := range value {
				walk(path+"."+strconv.Itoa(i), inner)
			}
		default:
			found[path] = value
		}
	}
	walk("", root)
	return found
}
