package status_test

import (
	"testing"

	"github.com/statuswire/statuswire/status"
)

func TestUnsetFieldsAreTreatedAsAbsent(t *testing.T) {
	const filled = `{"category":"engine","timestamp":"2024-01-19T12:00:00.123Z",`
	for name, tt := range map[string]struct{ payload, want string }{
		"null id":            {`{"text":"x","id":null}`, `"text":"x"}`},
		"every field null":   {`{"category":null, "metadata" : null,"text":"x","timestamp":null,"priority":null,"id":null}`, `"text":"x"}`},
		"PHP's empty map":    {`{"metadata":[],"text":"x"}`, `"text":"x"}`},
		"pretty-printed":     {"{\n\t\"metadata\": [\n\t],\n\t\"text\": \"x\"\n}", `"text": "x"}`},
		"byte order mark":    {"\ufeff" + `{"text":"x"}`, `"text":"x"}`},
		"other nulls remain": {`{"id":null,"text":"x","own":null,"metadata":{"id":null},"list":[]}`, `"text":"x","own":null,"metadata":{"id":null},"list":[]}`},
	} {
		t.Run(name, func(t *testing.T) {
			n, err := status.Normalize([]byte(tt.payload), "engine", arrivalTime)
			if err != nil || string(n.Data) != filled+tt.want || n.ID != "" || n.Priority != "" {
				t.Errorf("got %s (id %q, priority %q), %v; want %s", n.Data, n.ID, n.Priority, err, filled+tt.want)
			}
		})
	}
}
