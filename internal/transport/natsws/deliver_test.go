package natsws_test

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/natsws"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
)

func TestDeliverRunHonorsMessageLimitAndDenyList(t *testing.T) {
	run := &fanout.Batch{}
	var frames [][]byte
	for _, category := range []string{"engine", "secret", "tool"} {
		m := &fanout.Message{Subject: "status.c1." + category, Data: []byte("x")}
		run.Messages = append(run.Messages, m)
		frames = append(frames, natsws.Encode(m, "7"))
	}
	for _, c := range []struct {
		name        string
		maxMessages int
		deny        string
		want        [][]byte
	}{
		{"no limit", 0, "", frames},
		{"limit within the batch", 2, "", frames[:2]},
		{"limit above the batch size", 4, "", frames},
		{"denied subject", 0, "status.c1.secret", [][]byte{frames[0], frames[2]}},
	} {
		t.Run(c.name, func(t *testing.T) {
			conn, client := net.Pipe() // not a kernel socket, so everything is queued
			defer client.Close()
			defer conn.Close()
			auth := fakeAuthorizer{jwt.Permission{Allow: jwt.StringList{"status.c1.*"}}}
			if c.deny != "" {
				auth.sub.Deny.Add(c.deny)
			}
			all := receivers(t, auth, []net.Conn{conn}, func(int) string { return "7" })
			r := all[0].(interface {
				fanout.BatchReceiver
				Tally() *sendqueue.Tally
				Outbox() *sendqueue.Outbox
			})
			r.Outbox().SetMaxMessages(r.Tally(), c.maxMessages)
			r.DeliverBatch(run, nil)
			testkit.Must(t, client.SetReadDeadline(time.Now().Add(testkit.WaitLimit)))
			want := bytes.Join(c.want, nil)
			got := make([]byte, len(want))
			_, err := io.ReadFull(client, got)
			testkit.Must(t, err)
			if !bytes.Equal(got, want) {
				t.Fatalf("got %q, want %q", got, want)
			}
			testkit.Eventually(t, "the queue is empty", func() bool { return r.Outbox().Backlog() == 0 })
		})
	}
}
