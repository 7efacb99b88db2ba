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

// A restore must use exactly the original file, or change nothing.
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
		"skipped chunk":       {"1 abc", "1 abc", "3 def"}, // chunk 1 is resent after a lost reply
		"invalid number":      {"1 abc", "x def"},
		"more than announced": {"1 abc", "2 defghijk"},
		"earlier chunk":       {"1 abc", "2 def", "1 abc"},
		"missing first chunk": {"2 abc"},
	} {
		reply, refused := request("begin", "", `{"restore":true,"bytes":10}`)
		var job struct{ Job string }
		if err := json.Unmarshal(reply, &job); err != nil || refused {
			t.Fatalf("%s: %s", name, reply)
		}
		for k, chunk := range chunks {
			number, data, _ := strings.Cut(chunk, " ")
			if reply, refused := request(job.Job, number, data); refused != (k == len(chunks)-1) {
				t.Errorf("%s: chunk %s rejected: %v, %s", name, number, refused, reply)
			}
		}
	}
	if reply, refused := request("begin", "", `{"restore":true}`); !refused {
		t.Errorf("empty file: %s", reply)
	}
}
