package status_test

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/statuswire/statuswire/status"
)

func TestImpersonates(t *testing.T) {
	for _, c := range []struct {
		cat     status.Category
		payload string
		want    bool
	}{
		{"workflow", `{"run":"r","metadata":{"state":"completed"}}`, true},
		{"workflow", `{"run":"r","metadata":{"run_event":null}}`, true},
		{"workflow", `{"r\u0075n" : "\u0072","metadata":{"st\u0061te":1}}`, true},
		{"workflow", `{"RUN":"r","metadata":{"state":1}}`, true},
		{"workflow", `{"run":"r","run":7,"metadata":{"state":1}}`, true},
		{"workflow", `{"run":"other","Run":"r","metadata":{"state":1}}`, true},
		{"workflow", `{"run":"r","metadata":{},"MetaData":{"ſtate":1}}`, true},
		{"engine", `{"run":"r","Category":"workflow","metadata":{"state":1}}`, true},
		{"engine", `{"run":"r","metadata":{"state":1}}`, false},
		{"workflow", `{"run":"r","state":1,"metadata":{"step":{"state":1}},"Metadata":7}`, false},
		{"workflow", `{"run":["r"],"metadata":{"run":"r","state":1}}`, false},
	} {
		if got := status.RunFieldsOf([]byte(c.payload)).Impersonates(c.cat); slices.Contains(got, "r") != c.want {
			t.Errorf("%s in %s impersonates %q", c.payload, c.cat, got)
		}
	}
}

func TestRunFieldsOfDoesNotAllocateWithoutRun(t *testing.T) {
	data := []byte(`{"text":"caf\u00e9 is \"running\"","runs":3,"metadata":{"run":"r"}}`)
	if n := testing.AllocsPerRun(10, func() { status.RunFieldsOf(data) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func FuzzRunFields(f *testing.F) {
	for _, seed := range []string{
		`{"text":" \n","run":"r","append":"a"}`, `{"text":"\ud83d\ude00\ufffd\\ud83d","\u0072un":"r","append":"a"}`,
		`{"text":"\ud83d","run":"r","append":"a"}`, `{"text":"x","run":"r","ru\u006e":"s","append":null}`,
		`{"text":"x","Run":"r","run":{},"append":7,"metadata":{"state":1}}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		n, err := status.Normalize(payload, "workflow", time.Time{})
		var decoded map[string]any
		if err != nil || json.Unmarshal(n.Data, &decoded) != nil {
			return
		}
		want, _ := decoded["run"].(string)
		if !status.ValidRunID(want) {
			want = ""
		}
		fields := status.RunFieldsOf(n.Data)
		fields.Impersonates("workflow")
		if fields.Run != want {
			t.Fatalf("run is %q, want %q", fields.Run, want)
		}
		switch part, text, statusErr := fields.Delta(); {
		case want == "":
		case statusErr != nil:
			if name, _ := decoded["append"].(string); status.ValidRunID(name) && !errors.Is(statusErr, status.ErrNotUTF8) {
				t.Fatal(statusErr)
			}
		case decoded["append"] != nil && (part != decoded["append"] || text != decoded["text"]):
			t.Fatalf("appends %q to %q", text, part)
		}
	})
}
