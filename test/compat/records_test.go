//go:build compat

package compat

import (
	"cmp"
	"go/types"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// storedRecords lists the Go type of each record that is stored as JSON. When a type moves or
// is renamed, add its new name and keep the old one, which the releases use.
var storedRecords = map[string][]string{
	"run":              {"internal/store/runs.record", "internal/runs/state.Record"},
	"run text":         {"internal/store/runs.chunk", "internal/runs/text.Chunk"},
	"run journal":      {"internal/store/runs.journalEntry", "internal/runs/journal.Entry"},
	"run watermark":    {"internal/runs/journal.watermark"},
	"conversation":     {"internal/auth/directory.Conversation"},
	"key":              {"internal/auth/keyring.Key"},
	"revocation":       {"internal/auth/revocation.Entry"},
	"link":             {"internal/auth/revocation.stored"},
	"checkpoint":       {"internal/delivery/checkpoint.wireRecord"},
	"backup manifest":  {"internal/ops/backup.Manifest"},
	"Phoenix socket":   {"internal/delivery/checkpoint.wireSocket"},
	"webhook event":    {"internal/delivery/webhooks.Event"},
	"restore journal":  {"internal/ops/backup.journal"},
	"power cut marker": {"internal/store/powercut.marker"},
	"stream bookmark":  {"internal/externalnats/externalstream.bookmark"},
	"node identity":    {"internal/store/datadir.Identity"},
}

// Decoding ignores unknown fields, and some fields matter only after a crash. A fixture cannot
// detect the loss of such a field, so this test compares the types.
func TestStoredFieldsAreBackwardCompatible(t *testing.T) {
	t.Parallel()
	current := storedFields(t, repoRoot(t), nil)
	for kind, names := range storedRecords {
		if len(current[kind]) == 0 {
			t.Fatalf("none of the types %q exists: add the new name to storedRecords", names)
		}
	}
	forEachReleaseSince(t, "0.3", func(t *testing.T, r *release) {
		released := storedFields(t, r.Source(t), r.buildFlags())
		if !slices.Contains(released["run"], ".pending.run_event string") || released["run text"] == nil {
			t.Fatalf("found only %q", released)
		}
		for kind, fields := range released {
			for _, field := range missingFrom(current[kind], fields) {
				t.Errorf("stored %s: the field %q is gone or has another type", kind, field)
			}
		}
	})
}

// storedFields returns the JSON fields of each of the storedRecords in a source tree.
func storedFields(t *testing.T, dir string, buildFlags []string) map[string][]string {
	t.Helper()
	var paths []string
	kinds := map[string]string{}
	for kind, names := range storedRecords {
		for _, name := range names {
			pkg, _, _ := strings.Cut(name, ".")
			if _, err := os.Stat(filepath.Join(dir, pkg)); err == nil {
				paths, kinds[name] = append(paths, "./"+pkg), kind
			}
		}
	}
	loaded := loadTypes(t, packages.Config{Dir: dir, BuildFlags: buildFlags, Mode: packages.NeedSyntax}, paths)
	fields := map[string][]string{}
	for _, p := range loaded {
		for _, name := range p.Scope().Names() {
			if kind, ok := kinds[shortPath(p)+"."+name]; ok {
				fields[kind] = jsonFields("", p.Scope().Lookup(name).Type())
			}
		}
	}
	return fields
}

// jsonFields returns the path and type of each value that encoding/json writes for t.
func jsonFields(path string, t types.Type) []string {
	if named, ok := types.Unalias(t).(*types.Named); ok && !inModule(named.Obj().Pkg()) {
		return []string{path + " " + named.String()} // such as time.Time
	}
	switch t := t.Underlying().(type) {
	case *types.Pointer:
		return jsonFields(path, t.Elem())
	case *types.Slice:
		return jsonFields(path+"[]", t.Elem())
	case *types.Map:
		return jsonFields(path+".*", t.Elem())
	case *types.Struct:
		var fields []string
		for i := range t.NumFields() {
			field, tag := t.Field(i), strings.Split(reflect.StructTag(t.Tag(i)).Get("json"), ",")
			name := path + "." + cmp.Or(tag[0], field.Name())
			switch {
			case field.Embedded() && tag[0] == "":
				name = path
			case tag[0] == "-" || !field.Exported():
				continue
			case slices.Contains(tag[1:], "string"):
				name += " quoted"
			}
			fields = append(fields, jsonFields(name, field.Type())...)
		}
		return fields
	default:
		return []string{path + " " + t.String()}
	}
}
