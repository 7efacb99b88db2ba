package runs

import (
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// The event of any valid request must be a valid status.
func FuzzRequest(f *testing.F) {
	for _, seed := range []string{
		`{"op":"ask","run":"r","question":"q","text":"Go?","options":["a"],"metadata":{"a":[1]},"timeout":"2s"}`,
		"\ufeff" + `{"op":"end","run":"r","state":"failed","error":"\ud83d","result":null}`,
		`{"op":"get","run":"r","wait":"9999999999999999999"}`, `{"op":"list","limit":-1}`, `{"OP":"get"}`, `[]`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		request, statusErr := parseRequest(body, Sender{Role: RoleService})
		if statusErr != nil || request.Op != "ask" && request.Op != "end" || request.Attempt > 1 {
			return
		}
		rec := record{Run: status.Run{ID: request.Run, Conversation: "c", State: status.RunRunning}}
		e, err := decide(rec, call{Sender: Sender{Role: RoleService}, Request: request}, 1)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := strictjson.Encode(rec.apply(*e)); err != nil {
			t.Fatal(err)
		}
		if m, err := newRun(newEntry(rec), rec).message(*e); err == nil {
			if _, err := status.Normalize(m.Data, "workflow", e.At); err != nil {
				t.Fatalf("%s: %v", m.Data, err)
			}
		}
	})
}
