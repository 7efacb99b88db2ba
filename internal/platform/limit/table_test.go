package limit_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/platform/limit"
)

func TestTableHasOneRowForEachOptionsField(t *testing.T) {
	defaults := limit.DefaultOptions()
	fields := map[string]*limit.Rule{}
	for _, f := range reflect.VisibleFields(reflect.TypeOf(defaults)) {
		if rule, ok := reflect.ValueOf(&defaults).Elem().FieldByIndex(f.Index).Addr().Interface().(*limit.Rule); ok {
			fields[strings.ToLower(f.Name)] = rule
		}
	}
	for _, s := range limit.Settings() {
		field := strings.ReplaceAll(string(s.Name), "_", "")
		if rule := fields[field]; rule != defaults.Rule(s.Name) || rule.Value != s.Default {
			t.Errorf("%s has two rows, or its row does not set the field of that name", s.Name)
		}
		if s.Kind == 0 || s.Code == "" || s.Message == "" {
			t.Errorf("%s needs a Kind, a Code and a Message", s.Name)
		}
		delete(fields, field)
	}
	for field := range fields {
		t.Errorf("the field %s has no row", field)
	}
}
