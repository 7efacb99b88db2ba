package gateway_test

import (
	"context"
	"encoding/json"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// auditRecords stops the recorder to flush it, and returns the records of both audit streams.
func (r *fixture) auditRecords() []audit.Record {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.WaitLimit)
	defer cancel()
	testkit.Must(r.t, r.audit.Stop(ctx))
	public, err := r.keys.Operator.PublicKey()
	testkit.Must(r.t, err)
	nc, err := nats.Connect(r.engine.ClientURL(), nats.Nkey(public, r.keys.Operator.Sign), nats.CustomInboxPrefix(status.InboxOperator), nats.Timeout(testkit.WaitLimit))
	testkit.Must(r.t, err)
	defer nc.Close()
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	testkit.Must(r.t, err)
	var all []audit.Record
	for _, name := range []string{engine.StreamAudit, engine.StreamAuditAdmin} {
		stream, err := js.Stream(ctx, name)
		testkit.Must(r.t, err)
		for seq := uint64(1); seq <= stream.CachedInfo().State.LastSeq; seq++ {
			m, err := stream.GetMsg(ctx, seq)
			testkit.Must(r.t, err)
			var rec audit.Record
			testkit.Must(r.t, json.Unmarshal(m.Data, &rec))
			all = append(all, rec)
		}
	}
	return all
}
