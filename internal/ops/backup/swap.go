package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// closedSubject is the prefix of the subject that replaces a stream's subjects while the stream
// is being swapped. Only closeStream publishes to it.
const closedSubject = "backup.closed."

const (
	putAttempts   = 20
	sendAttempts  = 3 // each sends the whole snapshot
	putRetryDelay = 250 * time.Millisecond
)

// swap replaces a JetStream stream with another of the same name. beginSwap closes the old
// stream to writes and copies it to a file, Put writes a journal and replaces the stream, and
// End removes both files. After a crash, resumeSwaps restores each copy that has a journal.
type swap struct {
	State  snapshot.State                    // of the old stream
	Starts *streampos.Starts                 // of the old stream
	Gaps   map[string]history.TruncationMark // of the new stream; set it before Put

	nc             *nats.Conn
	js             jetstream.JetStream
	config         jetstream.StreamConfig // of the old stream, reused for the new one
	oldCopy        *os.File               // snapshot of the old stream
	rollbackFailed bool                   // the stream was neither replaced nor rolled back
}

// beginSwap closes the stream to writes and copies it into dir. Publishers then get no
// acknowledgement, and retry.
func beginSwap(ctx context.Context, nc *nats.Conn, name, dir string) (*swap, error) {
	js, err := jetstream.New(nc)
	if err != nil {
		return nil, err
	}
	info, err := snapshot.StreamInfo(ctx, nc, name)
	if err != nil {
		return nil, err
	}
	s := &swap{nc: nc, js: js, config: info.Config, Starts: history.StartsOf(info.Created, info.Config.Metadata)}
	s.config.Metadata = history.WithStarts(info.Config.Metadata, s.Starts)
	history.RestoreTruncationMarks(s.config.Metadata, history.TruncationMarksOf(info.Config.Metadata, info.Created)) // for a rollback
	if err := s.closeStream(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("close the stream %s: %w", name, err), s.reopen(ctx))
	}
	if err := s.saveCopy(ctx, dir); err != nil {
		return nil, errors.Join(err, s.reopen(ctx), s.End())
	}
	return s, nil
}

func (s *swap) saveCopy(ctx context.Context, dir string) (err error) {
	if s.oldCopy, err = os.CreateTemp(dir, s.config.Name+"-*"); err != nil {
		return err
	}
	s.State, err = snapshot.Take(ctx, s.nc, s.config.Name, s.oldCopy)
	return err
}

// eachOld calls f for every message of the old stream.
func (s *swap) eachOld(f func(snapshot.Message) error) error {
	r, err := snapshot.NewReader(io.NewSectionReader(s.oldCopy, 0, math.MaxInt64))
	if err != nil {
		return err
	}
	return r.Each(f)
}

// eachOldAfter is like eachOld, for the messages stored after the given time.
func (s *swap) eachOldAfter(after time.Time, f func(snapshot.Message) error) error {
	return s.eachOld(func(m snapshot.Message) error {
		if !m.Time.After(after) || m.Subject == closedSubject+s.config.Name {
			return nil
		}
		return f(m)
	})
}

// Put creates the new stream. Without starts, it accepts no earlier position. On failure the old
// stream is restored, unless the error is errRollbackFailed.
func (s *swap) Put(ctx context.Context, starts *streampos.Starts, state snapshot.State, write func(*snapshot.Writer) error) error {
	if err := s.writeJournal(); err != nil {
		return errors.Join(err, s.reopen(ctx))
	}
	return s.put(ctx, starts, state, write)
}

// PutBefore is like Put, but appends the old stream's messages that were stored after since.
func (s *swap) PutBefore(ctx context.Context, since time.Time, state snapshot.State, write func(*snapshot.Writer) error) error {
	state, write, err := s.appendNewer(since, state, write)
	if err != nil {
		return errors.Join(err, s.reopen(ctx))
	}
	return s.Put(ctx, nil, state, write)
}

// appendNewer extends state and write with the old stream's messages that were stored after
// since.
func (s *swap) appendNewer(since time.Time, state snapshot.State, write func(*snapshot.Writer) error) (snapshot.State, func(*snapshot.Writer) error, error) {
	next := state.Last
	err := s.eachOldAfter(since, func(m snapshot.Message) error {
		if state.Messages == 0 {
			state.First = state.Last + 1
			state.FirstTime = m.Time
		}
		state.Messages++
		state.Last++
		state.LastTime = m.Time
		return nil
	})
	return state, func(w *snapshot.Writer) error {
		if err := write(w); err != nil {
			return err
		}
		to := next
		return s.eachOldAfter(since, func(m snapshot.Message) error {
			to++
			m.Sequence = to
			return w.Write(m)
		})
	}, err
}

func (s *swap) put(ctx context.Context, starts *streampos.Starts, state snapshot.State, write func(*snapshot.Writer) error) error {
	config := s.config
	config.Metadata = history.WithStarts(config.Metadata, starts)
	history.RestoreTruncationMarks(config.Metadata, s.Gaps)
	if starts != nil && state.First > 1 { // the backup may have had other limits
		history.NoteEarlyRemoval(config.Metadata, time.Now())
	}
	err := s.replace(ctx, config, state, write)
	if err == nil {
		return nil
	}
	// Roll back even if the caller's context is done.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	undo := s.replace(ctx, s.config, s.State, func(w *snapshot.Writer) error { return s.eachOld(w.Write) })
	if undo != nil {
		s.rollbackFailed = true
		return fmt.Errorf("%w; %w: %w", err, errRollbackFailed, undo)
	}
	return err
}

// rollbackTimeout limits how long a rollback may take.
const rollbackTimeout = 10 * time.Minute

// errRollbackFailed means that the stream has neither its old nor its new contents. resumeSwaps
// restores the old contents.
var errRollbackFailed = errors.New("rolling back to the previous contents also failed")

// replace deletes the stream, if it exists, and creates it from the output of write. It
// retries, because the deletion may not have reached the whole cluster yet, a starting
// server may have created an empty stream, or the node chosen to receive it may be down.
func (s *swap) replace(ctx context.Context, config jetstream.StreamConfig, state snapshot.State, write func(*snapshot.Writer) error) error {
	for attempt := 1; ; attempt++ {
		if err := s.deleteStream(ctx); err != nil {
			return fmt.Errorf("delete the stream %s: %w", config.Name, err)
		}
		err := s.sendSnapshot(ctx, config, state, write)
		if err == nil {
			return s.finalize(ctx, config)
		}
		unsent := errors.Is(err, snapshot.ErrExists) || errors.Is(err, snapshot.ErrNotStarted)
		retryPut := unsent && attempt < putAttempts
		retrySend := errors.Is(err, snapshot.ErrNotCreated) && attempt < sendAttempts
		if !retryPut && !retrySend {
			return err
		}
		if !pause.For(ctx.Done(), putRetryDelay) {
			return err
		}
	}
}

// finalize updates the new stream. A cluster marks a stream as being restored until its first
// update, and that marker makes a server that joins with an empty data directory panic
// (nats-server 2.15.2, monitorStream).
func (s *swap) finalize(ctx context.Context, config jetstream.StreamConfig) error {
	if err := s.updateStream(ctx, config); err != nil {
		return fmt.Errorf("settle the stream %s: %w", config.Name, err)
	}
	return nil
}

// sendSnapshot pipes the output of write to the server as a snapshot.
func (s *swap) sendSnapshot(ctx context.Context, config jetstream.StreamConfig, state snapshot.State, write func(*snapshot.Writer) error) error {
	out, in := io.Pipe()
	go func() { // exits when the pipe closes
		w, err := snapshot.NewWriter(in, state)
		if err == nil {
			err = write(w)
		}
		if err != nil {
			in.CloseWithError(err) // close with the error first, so that a partial snapshot gets no end marker
		}
		if w != nil {
			in.CloseWithError(w.Close()) // also stops the compressor's goroutine
		}
	}()
	err := snapshot.Put(ctx, s.nc, config, state, out)
	out.CloseWithError(err)
	return err
}

// reopen makes the old stream accept writes again.
func (s *swap) reopen(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	return s.updateStream(ctx, s.config)
}

// End removes the copy of the old stream, unless a failed rollback still needs it.
func (s *swap) End() error {
	if s.oldCopy == nil {
		return nil
	}
	err := s.oldCopy.Close()
	if s.rollbackFailed {
		return err
	}
	return errors.Join(err, removeCopy(s.oldCopy.Name()))
}
