package streams

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/filestore"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

const (
	// deletesInFlight is small enough not to delay the statuses that are stored meanwhile.
	deletesInFlight = 64
	deleteTimeout   = 2 * time.Second
	// markTimeout outlasts several elections, during which a flood waits.
	markTimeout = time.Minute
)

var errStreamReplaced = errors.New("this node no longer leads the stream")

// remover carries out cuts. It deletes statuses one by one, because a purge can deadlock nats-server on a
// full disk.
type remover struct {
	trimmer    *Trimmer
	store      server.StreamStore
	manager    jetstream.JetStream
	freedBytes atomic.Int64 // an estimate; the watcher takes it
}

// mark tells readers of the cuts. It must precede their removal.
func (r *remover) mark(ctx context.Context, cuts []cut) error {
	marks := map[string]history.TruncationMark{}
	for _, c := range cuts {
		marks[status.ConversationSubjects(c.conversation)] = c.mark
	}
	return r.updateMetadata(ctx, func(info *jetstream.StreamInfo) {
		history.AddTruncationMarks(info.Config.Metadata, info.Created, info.State.FirstSeq, marks)
	})
}

func (r *remover) updateMetadata(ctx context.Context, change func(*jetstream.StreamInfo)) error {
	ctx, cancel := context.WithTimeout(ctx, markTimeout)
	defer cancel()
	isReplaced := false
	err := UpdateMetadata(ctx, r.manager, statusStream, func(info *jetstream.StreamInfo) bool {
		isReplaced = r.isReplaced()
		change(info)
		return !isReplaced
	})
	if isReplaced {
		return errStreamReplaced
	}
	return err
}

// isReplaced reports whether sequences may mean something else by now, as after a restore.
func (r *remover) isReplaced() bool { return r.trimmer.opts.LedStore() != r.store }

// remove deletes the statuses before the marks. It leaves the stream's first status, which the mark hides.
// Otherwise the stream would begin later, and readers of other conversations would suspect a gap. The
// last status of that subject stays too, or a snapshot would show the first one as current.
func (r *remover) remove(ctx context.Context, cuts []cut) error {
	nc := r.manager.Conn()
	replies, err := nc.SubscribeSync(nc.NewInbox())
	if err != nil {
		return err
	}
	defer replies.Unsubscribe()
	for _, c := range cuts {
		var state server.StreamState
		r.store.FastState(&state)
		if err := r.removeAfter(ctx, replies, c, state.FirstSeq); err != nil {
			return fmt.Errorf("conversation %s: %w", c.conversation, err)
		}
	}
	return nil
}

// lastOfSubject returns the last sequence in the subject of a status, or 0 if that status is gone.
func (r *remover) lastOfSubject(seq uint64) uint64 {
	subject, err := r.store.SubjectForSeq(seq)
	if err != nil {
		return 0
	}
	last, _ := r.store.MultiLastSeqs([]string{subject}, 0, 1)
	return slices.Max(append(last, 0))
}

func (r *remover) removeAfter(ctx context.Context, replies *nats.Subscription, c cut, first uint64) error {
	subjects := status.ConversationSubjects(c.conversation)
	spared := r.lastOfSubject(first)
	following := func(seq uint64) (uint64, error) {
		next, _, err := filestore.Next(r.store, subjects, seq+1)
		if err == nil && next == spared && next > 0 {
			next, _, err = filestore.Next(r.store, subjects, spared+1)
		}
		return next, err
	}
	next, err := following(first)
	isDue := func() bool { return err == nil && next > 0 && next < c.mark.Oldest }
	for isDue() {
		if r.isReplaced() {
			return errStreamReplaced
		}
		sent := 0
		for ; sent < deletesInFlight && isDue(); sent++ {
			seq := next
			next, err = following(seq)
			scope := history.DeletionContinues
			if !isDue() {
				scope = subjects
			}
			if err := r.requestDeletion(seq, scope, replies.Subject); err != nil {
				return err
			}
		}
		if err := r.awaitDeletions(ctx, replies, sent, c.meanBytes); err != nil {
			return err
		}
	}
	return err
}

func (r *remover) requestDeletion(seq uint64, scope, reply string) error {
	return r.manager.Conn().PublishMsg(&nats.Msg{
		Subject: "$JS.API.STREAM.MSG.DELETE." + statusStream,
		Reply:   reply,
		Header:  nats.Header{history.HeaderDeletionScope: {scope}},
		Data:    fmt.Appendf(nil, `{"seq":%d,"no_erase":true}`, seq),
	})
}

// awaitDeletions ignores a refusal. Usually the status is already gone, and otherwise it stays hidden until the
// conversation's next cut.
func (r *remover) awaitDeletions(ctx context.Context, replies *nats.Subscription, n int, meanBytes int64) error {
	ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()
	for range n {
		m, err := replies.NextMsgWithContext(ctx)
		if err != nil {
			return err
		}
		var reply struct {
			Success bool `json:"success"`
		}
		if json.Unmarshal(m.Data, &reply) == nil && reply.Success {
			r.trimmer.trimmed.Add(1)
			r.freedBytes.Add(meanBytes)
		}
	}
	return nil
}
