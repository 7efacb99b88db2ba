package snapshot

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/status"
)

const (
	// chunkBytes is the size of a chunk, far below any max_payload.
	chunkBytes = 128 << 10
	// windowBytes limits the data in flight, which is buffered in memory while the writer is
	// slow.
	windowBytes = 2 << 20
	// chunkTimeout limits the wait for the next chunk, in case the sending server has stopped.
	chunkTimeout = 20 * time.Second
	// beginTimeout limits the wait for a server to start a snapshot, which requires disk
	// access.
	beginTimeout = 5 * time.Second
)

// ErrTooSlow is returned by Take when the writer has blocked for more than a minute.
var ErrTooSlow = errors.New("the stream snapshot was not consumed in time")

type takeRequest struct {
	Deliver     string `json:"deliver_subject"`
	NoConsumers bool   `json:"no_consumers"`
	Chunk       int    `json:"chunk_size"`
	Window      int    `json:"window_size"`
}

// Take writes a snapshot of the stream to w, and returns its state. Messages stored after it
// starts are not included. An error from w aborts it. The connection must be allowed to publish
// to $JS.API.STREAM.SNAPSHOT.<stream> and $JS.SNAPSHOT.ACK.<stream>.>.
func Take(ctx context.Context, nc *nats.Conn, stream string, w io.Writer) (State, error) {
	state, err := take(ctx, nc, stream, w)
	if err != nil {
		return State{}, fmt.Errorf("snapshot of %s: %w", stream, err)
	}
	return state, nil
}

func take(ctx context.Context, nc *nats.Conn, stream string, w io.Writer) (state State, err error) {
	limited, cancel := context.WithTimeout(ctx, leaderWaitTimeout)
	defer cancel()
	chunks, err := leader.RetryDuringElection(limited, beginTimeout, func(ctx context.Context) (chunks *nats.Subscription, err error) {
		chunks, state, err = requestSnapshot(ctx, nc, stream)
		return chunks, err
	})
	if err != nil {
		return State{}, mapNoLeader(ctx, err)
	}
	defer chunks.Unsubscribe()
	acks := newAcker(nc)
	defer acks.stop()
	for {
		m, err := chunks.NextMsg(chunkTimeout)
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			return state, mapNoLeader(ctx, err)
		}
		if len(m.Data) == 0 {
			return state, endStatus(m)
		}
		acks.received(m.Reply)
		if _, err := w.Write(m.Data); err != nil {
			return state, err
		}
		if err := acks.consumed(); err != nil {
			return state, err
		}
	}
}

// requestSnapshot starts a snapshot, and returns the subscription for its chunks. Each attempt
// has its own inbox, so the server ends an abandoned snapshot for lack of a subscriber.
func requestSnapshot(ctx context.Context, nc *nats.Conn, stream string) (chunks *nats.Subscription, state State, err error) {
	inbox := nc.NewInbox()
	if chunks, err = nc.SubscribeSync(inbox); err != nil {
		return nil, state, err
	}
	request := takeRequest{Deliver: inbox, NoConsumers: true, Chunk: chunkBytes, Window: windowBytes}
	response, err := apiRequest(ctx, nc, "$JS.API.STREAM.SNAPSHOT."+stream, request)
	var reply struct {
		State State `json:"state"`
	}
	if err == nil {
		err = json.Unmarshal(response.Data, &reply)
	}
	if err != nil {
		return nil, state, errors.Join(err, chunks.Unsubscribe())
	}
	return chunks, reply.State, nil
}

// endStatus returns the error, if any, in the message that follows the last chunk.
func endStatus(m *nats.Msg) error {
	switch code := m.Header.Get("Status"); code {
	case "", "204":
		return nil
	case "408":
		return ErrTooSlow
	default:
		return fmt.Errorf("the server aborted the snapshot: %s %s", code, m.Header.Get("Description"))
	}
}

// apiRequest sends a JetStream API request. An error reply is returned as a *status.Error.
func apiRequest(ctx context.Context, nc *nats.Conn, subject string, request any) (*nats.Msg, error) {
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, chunkTimeout)
	defer cancel()
	m, err := nc.RequestWithContext(ctx, subject, body)
	if err != nil {
		return nil, err
	}
	return m, apiError(m.Data)
}

// apiError returns the error in a JetStream reply, or nil.
func apiError(reply []byte) error {
	if len(reply) == 0 {
		return nil
	}
	var a struct {
		Error *status.Error `json:"error"`
	}
	if err := json.Unmarshal(reply, &a); err != nil {
		return err
	}
	if a.Error != nil {
		return a.Error
	}
	return nil
}
