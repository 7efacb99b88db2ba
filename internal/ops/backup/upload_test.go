package backup_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/status"
)

// What is put back is the file as it was, or nothing.
func TestOutOfOrderChunkAbortsRestore(t *testing.T) {
	t.Parallel()
	set := makeKeys(t)
	i := install(t, set)
	nc := enginetest.Dial(t, i.Engine, set.Operator, nats.CustomInboxPrefix(status.InboxOperator))
	request := func(to, chunk, data string) (reply []byte, refused bool) {
		t.Helper()
		m := &nats.Msg{Subject: "admin.backup." + to + ".operator", Header: nats.Header{}, Data: []byte(data)}
		if chunk != "" {
			m.Header.Set("Backup-Piece", chunk)
		}
		got, err := nc.RequestMsg(m, 20*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		return got.Data, got.Header.Get(micro.ErrorHeader) != ""
	}
	for name, chunks := range map[string][]string{
		"one is left out":       {"1 abc", "1 abc", "3 def"}, // the answer to the first one was lost
		"one without a number":  {"1 abc", "x def"},
		"more than was said":    {"1 abc", "2 defghijk"},
		"one of before":         {"1 abc", "2 def", "1 abc"},
		"the first one is none": {"2 abc"},
	} {
		reply, refused := request("begin", "", `{"restore":true,"bytes":10}`)
		var job struct{ Job string }
		if err := json.Unmarshal(reply, &job); err != nil || refused {
			t.Fatalf("%s: %s", name, reply)
		}
		for k, chunk := range chunks {
			number, data, _ := strings.Cut(chunk, " ")
			if reply, refused := request(job.Job, number, data); refused != (k == len(chunks)-1) {
				t.Errorf("%s: piece %s is refused: %v, %s", name, number, refused, reply)
			}
		}
	}
	if reply, refused := request("begin", "", `{"restore":true}`); !refused {
		t.Errorf("a file of no bytes: %s", reply)
	}
}
