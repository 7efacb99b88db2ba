package app

import (
	"context"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/semaphore"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/transport/publishapi"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxNATSBatchBytes limits the batches in progress, each counted with natsBatchOverhead.
	maxNATSBatchBytes = 64 << 20
	natsBatchOverhead = 32 << 10
)

var builtInServiceKey = keyring.Key{Name: "service", Role: keyring.RoleService}

// batchSubject implements intake.Options.BatchSubject. Other users of nats.conf publish singly, so that
// nats-server applies their permissions.
func (a *App) batchSubject(nkey string) string {
	key, known := a.keyring.ByPublic(nkey)
	if builtIn, _ := a.keys.Service.PublicKey(); nkey == builtIn {
		key = builtInServiceKey
		known = true
	}
	if !known || !a.takesBatchesOf(key) {
		return ""
	}
	return runop.ActSubject(runop.BatchToken, string(key.Name))
}

// takesBatchesOf reports whether the key, and no other client, may publish to its batch subject. An
// external callout can grant that subject to anyone.
func (a *App) takesBatchesOf(key keyring.Key) bool {
	account, permissions, err := a.engine.Pattern(key.Pattern())
	hasMapping := account == natsconf.AccountStatus || account == natsconf.AccountLimited
	subject := runop.MappedActSubject(a.engine.Node(), runop.BatchToken, string(key.Name))
	isDenied := slices.ContainsFunc(permissions.Pub.Deny, func(denied string) bool { return natsproto.Matches(denied, subject) })
	mayPublish := key.Role == keyring.RoleService && hasMapping && !isDenied
	return err == nil && mayPublish && !a.opts.ExternalCallout
}

// natsBatches passes the batches of this node's NATS clients to the publish API.
type natsBatches struct {
	app    *App
	nc     *nats.Conn
	memory *semaphore.Weighted
	tasks  lifecycle.Group
}

func (a *App) newNATSBatches(nc *nats.Conn) *natsBatches {
	b := &natsBatches{app: a, nc: nc, memory: semaphore.NewWeighted(maxNATSBatchBytes)}
	a.steps.add("finish the NATS batches", func(ctx context.Context) error {
		b.tasks.Close()
		return b.tasks.Wait(ctx)
	})
	return b
}

// serve does not wait for the stream. Without a reply, the service retries.
func (b *natsBatches) serve(keyName string, m *nats.Msg) {
	if !status.CanReply(m.Reply, status.ReplyDefault, status.ReplyKey, status.ReplyImport) { // this connection may also write to the stream
		return
	}
	if refusal := b.start(keyName, m); refusal != nil {
		_ = b.nc.Publish(m.Reply, refusal.Response())
	}
}

func (b *natsBatches) start(keyName string, m *nats.Msg) *status.Error {
	from, refusal := b.publisher(keyName)
	if refusal != nil {
		return refusal
	}
	size := min(int64(len(m.Data)+natsBatchOverhead), maxNATSBatchBytes)
	if !b.memory.TryAcquire(size) {
		return status.ErrOverloaded.Withf("too many batches at the moment: publish again with the same ids")
	}
	arrivedAt := time.Now()
	started := b.tasks.Go(func() {
		defer b.memory.Release(size)
		b.app.publishAPI.PublishBatch(from, m.Data, m.Header.Get(status.HeaderAge), arrivedAt, func(reply []byte) { _ = b.nc.Publish(m.Reply, reply) })
	})
	if !started {
		return status.ErrUnavailable.Withf("the server is shutting down: publish again with the same ids")
	}
	return nil
}

func (b *natsBatches) publisher(name string) (publishapi.Publisher, *status.Error) {
	a := b.app
	from := publishapi.Publisher{
		Key:       builtInServiceKey,
		Check:     func(context.Context) error { return nil }, // it cannot be revoked
		Forbidden: func(reason string) { a.audit.Record(audit.Event{Kind: audit.KindRefused, Actor: name, Reason: reason}) },
	}
	if keyring.Name(name) != builtInServiceKey.Name {
		login, _ := a.keyGuard.Login(name)
		from.Key, _ = a.keyring.Get(keyring.Name(name))
		from.Check = func(context.Context) error {
			if !a.keyGuard.Valid(login) {
				return bearer.ErrRevoked
			}
			return nil
		}
	}
	if !a.takesBatchesOf(from.Key) {
		return from, status.ErrNotGranted.Withf("this key cannot send batches over NATS: publish each status to its own subject")
	}
	return from, nil
}
