package app

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/auth/sharelink"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/store/directget"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

const (
	auditBatch = 1000
	// auditBatchTimeout is when a batch is requested again, because a lost node may have got the request.
	auditBatchTimeout = time.Second
)

// auditedLinks implements sharelink.Deps.AuditedLinks.
func (a *App) auditedLinks(ctx context.Context, key string) (found []audit.Record, err error) {
	nc, err := a.engine.Connect(natsconf.ComponentAudit)
	if err != nil {
		return nil, err
	}
	defer nc.Close()
	request := directget.Request{
		StartTime: time.Now().Add(-sharelink.MaxLifetime), NextFor: "audit.admin." + string(audit.KindLinkCreated), Batch: auditBatch,
	}
	visit := func(m directget.Message) {
		request.StartTime = time.Time{}
		request.Seq = m.Sequence + 1
		var record audit.Record
		if json.Unmarshal(m.Data, &record) == nil && record.Actor == key {
			found = append(found, record)
		}
	}
	for {
		batchCtx, cancel := context.WithTimeout(ctx, auditBatchTimeout)
		end, err := directget.Get(batchCtx, nc, engine.StreamAuditAdmin, request, visit)
		isWorthRetry := batchCtx.Err() != nil && ctx.Err() == nil
		cancel()
		switch {
		case err == nil && end.Pending == 0:
			return found, nil
		case err != nil && !isWorthRetry:
			return nil, fmt.Errorf("%w: cannot read the audit log: %w", revocation.ErrUnavailable, err)
		}
	}
}
