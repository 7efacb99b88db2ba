package publishapi

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func FuzzParseBatch(f *testing.F) {
	for _, seed := range []string{`[]`, `null`, `[{}]`, `[1]`, `[{"conversation":7,"status":{"text":"a"}}]`, `[{"conversation":["c"],"status":0}]`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		items, refusal := new(batchCheck).parseWhole(body)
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

func TestCrowdedBatchIsRefusedWhileReading(t *testing.T) {
	for body, want := range map[string]*status.Error{
		testkit.JSONList("0", maxBatchBytes):    errBatchTooLong,
		testkit.JSONList("{}", maxBatchBytes):   errBatchTooLong,
		testkit.JSONList("null", maxBatchBytes): errBatchTooLong,
		testkit.JSONFields(maxBatchBytes):       errNotBatch,
		strings.Repeat("[", maxBatchBytes):      errNotBatch,
	} {
		source := strings.NewReader(body)
		_, err := io.ReadAll(io.TeeReader(source, new(batchCheck)))
		if read := len(body) - source.Len(); err != want || read > 32<<10 {
			t.Errorf("%.20s: %v after %d bytes, want %v", body, err, read, want)
		}
	}
}

func TestCrowdedBatchItemIsNotDecoded(t *testing.T) {
	zeros := testkit.JSONList("0", maxBatchBytes)
	for _, item := range []string{zeros, testkit.JSONFields(maxBatchBytes), `{"status":{},"conversation":` + zeros + `}`} {
		body := []byte("[" + item + "]")
		var refusal *status.Error
		if allocated := testkit.AllocatedBy(func() { _, refusal = new(batchCheck).parse(body) }); refusal == nil || !refusal.Is(errNotBatch) || allocated > maxBatchBytes/4 {
			t.Errorf("%.40s: %v after allocating %d bytes", body, refusal, allocated)
		}
	}
}
