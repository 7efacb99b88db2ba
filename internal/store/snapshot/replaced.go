package snapshot

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/status"
)

// A snapshot reads the live stream, up to the sequence at which it began. If a message is replaced
// before the snapshot reaches it, neither the old one nor the new one is included.

// TakeBucket is like Take, for a key-value bucket that fits in memory. Every key is included;
// if one has several messages, the last is current. The connection must also be allowed to
// publish to $JS.API.STREAM.MSG.GET.<stream>.
func TakeBucket(ctx context.Context, nc *nats.Conn, stream string, w io.Writer) (State, error) {
	var taken bytes.Buffer
	if _, err := Take(ctx, nc, stream, &taken); err != nil {
		return State{}, err
	}
	in, err := NewReader(bytes.NewReader(taken.Bytes()))
	if err != nil {
		return State{}, err
	}
	var count uint64
	if err := in.Each(func(Message) error { count++; return nil }); err != nil {
		return State{}, err
	}
	if count >= in.State.Messages {
		_, err := taken.WriteTo(w)
		return in.State, err
	}
	later, err := readAfter(ctx, nc, stream, in.State.Last)
	if err != nil {
		return State{}, fmt.Errorf("snapshot of %s: %w", stream, err)
	}
	return merge(&taken, later, w)
}

// readAfter returns the messages after a sequence, until the stream has no more.
func readAfter(ctx context.Context, nc *nats.Conn, stream string, after uint64) (all []Message, err error) {
	const maxMessages = 1 << 20
	for range maxMessages {
		limited, cancel := context.WithTimeout(ctx, leaderWaitTimeout)
		data, err := leader.Request(limited, nc, "$JS.API.STREAM.MSG.GET."+stream, fmt.Appendf(nil, `{"seq":%d,"next_by_subj":">"}`, after+1))
		cancel()
		if e, ok := errors.AsType[*status.Error](err); ok && e.ErrCode == int(jetstream.JSErrCodeMessageNotFound) {
			return all, nil
		}
		var reply struct{ Message leader.Message }
		if err == nil {
			err = json.Unmarshal(data, &reply)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, Message(reply.Message))
		after = reply.Message.Sequence
	}
	return nil, errors.New("it changes faster than it can be read: retry when there are fewer writes")
}

// TakeWith is like Take, but also includes messages that the caller read from the stream
// earlier, even if they have since been replaced. They must be in stream order.
func TakeWith(ctx context.Context, nc *nats.Conn, stream string, earlier []Message, w io.Writer) (State, error) {
	if len(earlier) == 0 {
		return Take(ctx, nc, stream, w)
	}
	out, in := io.Pipe()
	taken := make(chan error, 1)
	go func() {
		_, err := Take(ctx, nc, stream, in)
		in.CloseWithError(err)
		taken <- err
	}()
	state, err := merge(out, earlier, w)
	if err == nil {
		_, err = io.Copy(io.Discard, out)
	}
	out.CloseWithError(err)
	if cause := <-taken; cause != nil {
		err = cause
	}
	return state, err
}

// merge copies a snapshot, and adds the extra messages whose sequences it lacks.
func merge(r io.Reader, extra []Message, w io.Writer) (State, error) {
	in, err := NewReader(r)
	if err != nil {
		return State{}, err
	}
	state := in.State
	if len(extra) > 0 {
		state.First = min(state.First, extra[0].Sequence)
		state.Last = max(state.Last, extra[len(extra)-1].Sequence)
	}
	out, err := NewWriter(w, state)
	addBefore := func(sequence uint64) (err error) {
		for ; err == nil && len(extra) > 0 && extra[0].Sequence <= sequence; extra = extra[1:] {
			if extra[0].Sequence < sequence {
				err = out.Write(extra[0])
			}
		}
		return err
	}
	if err == nil {
		err = in.Each(func(m Message) error {
			if err := addBefore(m.Sequence); err != nil {
				return err
			}
			return out.Write(m)
		})
	}
	if err == nil {
		err = addBefore(state.Last + 1)
	}
	if out != nil {
		err = errors.Join(err, out.Close()) // also stops the compressor's goroutine
	}
	return state, err
}
