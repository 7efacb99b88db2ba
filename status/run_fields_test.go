package status_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/statuswire/statuswire/status"
)

// The node that validates a status parses it once. An owner on another node parses what was stored.
func FuzzNormalizerFindsRunFieldsOfItsResult(f *testing.F) {
	for _, payload := range []string{
		`{"text":"a"}`,
		`{"run":"r","append":"p","text":"a","attempt":2,"replace":true}`,
		`{"run":7,"append":"p","text":null,"id":null}`,
		`{"\u0072un":"r","Run":"s","text":"a","metadata":{"state":"completed"}}`,
		`{"run":"r","Category":"workflow","text":"a","metadata":{"run_event":1},"timestamp":"2030-01-01T01:00:00+01:00"}`,
	} {
		f.Add([]byte(payload))
	}
	describe := func(fields status.RunFields, category status.Category) string {
		if fields.Run == "" {
			return fmt.Sprint(fields.Impersonates(category))
		}
		part, text, err := fields.Delta()
		return fmt.Sprintf("%q %q %q %v %s %s %q", fields.Run, part, text, err, fields.Raw("attempt"), fields.Raw("replace"), fields.Impersonates(category))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		for _, category := range []status.Category{"engine", "workflow"} {
			var n status.Normalizer
			stored, err := n.Payload(payload, category, time.Now())
			if err != nil {
				continue
			}
			if got, want := describe(n.RunFields(), category), describe(status.RunFieldsOf(stored), category); got != want {
				t.Errorf("%s: got %s, want %s", payload, got, want)
			}
		}
	})
}
