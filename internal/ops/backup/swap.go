package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// closedSubject is what a stream listens to in place of its subjects while another one is
// made that takes its place. Only beginSwap publishes there.
const closedSubject = "backup.closed."

const (
	putAttempts   = 20
	sendAttempts  = 3 // of all that the stream is to have
	putRetryDelay = 250 * time.Millisecond
	pollInterval  = 10 * time.Millisecond
)

// swap replaces a JetStream stream with another of the same name. beginSwap closes the old
// stream to writes and copies it to a file, Put writes a note and replaces the stream, and End
// removes both files. After a crash, resumeSwaps restores each copy that has a note.
type swap struct {
	State snapshot.State // of what was there

	nc             *nats.Conn
	js             jetstream.JetStream
	config         jetstream.StreamConfig // as it was, and goes on to be
	oldCopy        *os.File               // snapshot of what was there
	rollbackFailed bool                   // it is neither there nor replaced
}

// beginSwap takes the stream's copy, into the folder. From then on nothing is stored in it: who publishes gets
// no acknowledgement, and tries again.
func beginSwap(ctx context.Context, nc *nats.Conn, name, dir string) (*swap, error) {
	js, err := jetstream.New(nc)
	if err != nil {
		return nil, err
	}
	info, err := snapshot.StreamInfo(ctx, nc, name)
	if err != nil {
		return nil, err
	}
	s := &swap{nc: nc, js: js, config: info.Config}
	s.config.Metadata = withEpoch(info.Config.Metadata, history.EpochOf(info.Created, info.Config.Metadata))
	closed := s.config
	closed.Subjects, closed.SubjectTransform = []string{closedSubject + name}, nil
	if _, err := js.UpdateStream(ctx, closed); err != nil {
		return nil, fmt.Errorf("close the stream %s: %w", name, err)
	}
	// What had come before may still wait to be stored, and be acknowledged then. It has
	// been when what comes behind it is.
	_, err = js.Publish(ctx, closedSubject+name, nil)
	if err == nil {
		err = s.saveCopy(ctx, dir)
	}
	if err != nil {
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

// old calls f with every message that was there.
func (s *swap) eachOld(f func(snapshot.Message) error) error {
	r, err := snapshot.NewReader(io.NewSectionReader(s.oldCopy, 0, math.MaxInt64))
	if err != nil {
		return err
	}
	return r.Each(f)
}

// newer is old for what was stored after that time.
func (s *swap) eachOldAfter(after time.Time, f func(snapshot.Message) error) error {
	return s.eachOld(func(m snapshot.Message) error {
		if !m.Time.After(after) || m.Subject == closedSubject+s.config.Name {
			return nil
		}
		return f(m)
	})
}

// Epoch is that of the stream that was there.
func (s *swap) Epoch() string { return s.config.Metadata[history.EpochKey] }

// withEpoch is the metadata with the epoch, or without one for "".
func withEpoch(metadata map[string]string, epoch string) map[string]string {
	metadata = maps.Clone(metadata)
	delete(metadata, history.EpochKey)
	if epoch != "" {
		if metadata == nil {
			metadata = map[string]string{}
		}
		metadata[history.EpochKey] = epoch
	}
	return metadata
}

// Put makes the new stream. When that fails the old one is there again, unless the error
// is errRollbackFailed.
func (s *swap) Put(ctx context.Context, epoch string, state snapshot.State, write func(*snapshot.Writer) error) error {
	if err := s.writeJournal(); err != nil {
		return errors.Join(err, s.reopen(ctx))
	}
	return s.put(ctx, epoch, state, write)
}

// PutBefore is Put with what was stored in the old stream after that time behind all else.
func (s *swap) PutBefore(ctx context.Context, since time.Time, state snapshot.State, write func(*snapshot.Writer) error) error {
	state, write, err := s.appendNewer(since, state, write)
	if err != nil {
		return errors.Join(err, s.reopen(ctx))
	}
	return s.Put(ctx, "", state, write)
}

// continued adds what was stored in the old stream after that time.
func (s *swap) appendNewer(since time.Time, state snapshot.State, write func(*snapshot.Writer) error) (snapshot.State, func(*snapshot.Writer) error, error) {
	next := state.Last
	err := s.eachOldAfter(since, func(m snapshot.Message) error {
		if state.Messages == 0 {
			state.First, state.FirstTime = state.Last+1, m.Time
		}
		state.Messages, state.Last, state.LastTime = state.Messages+1, state.Last+1, m.Time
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

func (s *swap) put(ctx context.Context, epoch string, state snapshot.State, write func(*snapshot.Writer) error) error {
	config := s.config
	config.Metadata = withEpoch(config.Metadata, epoch)
	err := s.replace(ctx, config, state, write)
	if err == nil {
		return nil
	}
	// Whoever has asked may have gone; what was there has to come back all the same.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	undo := s.replace(ctx, s.config, s.State, func(w *snapshot.Writer) error { return s.eachOld(w.Write) })
	if undo != nil {
		s.rollbackFailed = true
		return fmt.Errorf("%w; %w: %w", err, errRollbackFailed, undo)
	}
	return err
}

// undoTimeout bounds how long what was there may take to come back.
const rollbackTimeout = 10 * time.Minute

// errRollbackFailed: the stream is neither what it was nor what it was to be. resumeSwaps puts back what
// it was.
var errRollbackFailed = errors.New("rolling back to the previous contents also failed")

// replace deletes the stream, whatever there is of it, and makes the one that write writes.
// A cluster may not have heard yet that the old one is gone, or a server that starts has made
// an empty one.
func (s *swap) replace(ctx context.Context, config jetstream.StreamConfig, state snapshot.State, write func(*snapshot.Writer) error) error {
	for attempt := 1; ; attempt++ {
		if err := s.js.DeleteStream(ctx, config.Name); err != nil && !errors.Is(err, jetstream.ErrStreamNotFound) {
			return fmt.Errorf("delete the stream %s: %w", config.Name, err)
		}
		err := s.sendSnapshot(ctx, config, state, write)
		if err == nil {
			return s.finalize(ctx, config)
		}
		retry := errors.Is(err, snapshot.ErrExists) && attempt < putAttempts || errors.Is(err, snapshot.ErrNotCreated) && attempt < sendAttempts
		if !retry || !pause.For(ctx.Done(), putRetryDelay) {
			return err
		}
	}
}

// settle updates the stream that was made. A cluster keeps of it that it is being restored
// until it is updated, and a server that joins with an empty folder panics at that
// (nats-server 2.15.2, monitorStream).
func (s *swap) finalize(ctx context.Context, config jetstream.StreamConfig) error {
	err := s.awaitGroup(ctx, config)
	if err == nil {
		_, err = s.js.UpdateStream(ctx, config)
	}
	if err != nil {
		return fmt.Errorf("settle the stream %s: %w", config.Name, err)
	}
	return nil
}

// awaitGroup returns when a stream that has replicas names its RAFT group. A restore is
// answered before that, while the server has yet to change the stream's assignment, without
// the lock under which an update reads it (nats-server 2.15.2, monitorStream).
func (s *swap) awaitGroup(ctx context.Context, config jetstream.StreamConfig) error {
	if config.Replicas <= 1 {
		return nil
	}
	for {
		info, err := snapshot.StreamInfo(ctx, s.nc, config.Name)
		if err != nil || info.Cluster != nil && info.Cluster.RaftGroup != "" {
			return err
		}
		if !pause.For(ctx.Done(), pollInterval) {
			return ctx.Err()
		}
	}
}

// stream has write write into the server.
func (s *swap) sendSnapshot(ctx context.Context, config jetstream.StreamConfig, state snapshot.State, write func(*snapshot.Writer) error) error {
	out, in := io.Pipe()
	go func() { // ends with the pipe
		w, err := snapshot.NewWriter(in, state)
		if err == nil {
			err = write(w)
		}
		if err != nil {
			in.CloseWithError(err) // first, so that a partial snapshot gets no valid end
		}
		if w != nil {
			in.CloseWithError(w.Close()) // also stops the compressor's goroutine
		}
	}()
	err := snapshot.Put(ctx, s.nc, config, state, out)
	out.CloseWithError(err)
	return err
}

// reopen has the old stream store again.
func (s *swap) reopen(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	_, err := s.js.UpdateStream(ctx, s.config)
	return err
}

// End forgets what was there, unless it is missing.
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
