package publishapi

import (
	"bytes"
	"encoding/json"
	"testing"
)

func FuzzParseBatch(f *testing.F) {
	for _, seed := range []string{`[]`, `null`, `[{}]`, `[1]`, `[{"conversation":7,"status":{"text":"a"}}]`, `[{"conversation":["c"],"status":0}]`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		items, refusal := parseBatch(body)
		if (items == nil) == (refusal == nil) || len(items) > maxBatchLength {
			t.Fatalf("%d items, error %v", len(items), refusal)
		}
		for _, item := range items {
			if !json.Valid(item.payload) || !bytes.Contains(body, item.payload) {
				t.Errorf("the payload %q is not a value of the body", item.payload)
			}
		}
	})
}
