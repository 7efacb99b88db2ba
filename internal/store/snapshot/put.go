package snapshot

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

type putRequest struct {
	Config jetstream.StreamConfig `json:"config"`
	State  State                  `json:"state"`
}

// ErrExists is returned by Put if a stream with the name exists.
var ErrExists = &status.Error{Code: 400, ErrCode: 10130, Description: "a stream with this name already exists"} // the codes of nats-server 2.15.2

// ErrNotCreated is returned by Put if the server received the whole snapshot but failed to
// create the stream, for example because the account's directory was removed along with its
// last stream.
var ErrNotCreated = &status.Error{Code: 500, ErrCode: 10062, Description: "the stream could not be created"}

// ErrNotStarted is returned by Put if no node of a cluster offered to receive the snapshot. The
// cluster picks one at random, and for minutes after a crash it may pick the node that is down
// (nats-server 2.15.3, setPreferred).
var ErrNotStarted = errors.New("no node accepted the stream")

// interestTimeout is how long a new subscription may take to propagate through a cluster.
const interestTimeout = 3 * time.Second

// Put creates a stream from a snapshot. No stream with that name may exist. The stream cannot
// be read or written until it is complete, and messages beyond its limits are dropped at once.
// After an error, a partial stream may exist and should be deleted.
//
// The connection must be allowed to publish to $JS.API.STREAM.RESTORE.<stream> and
// $JS.SNAPSHOT.RESTORE.<stream>.>.
func Put(ctx context.Context, nc *nats.Conn, config jetstream.StreamConfig, state State, r io.Reader) error {
	if err := put(ctx, nc, config, state, r); err != nil {
		return fmt.Errorf("restore stream %s: %w", config.Name, err)
	}
	return nil
}

func put(ctx context.Context, nc *nats.Conn, config jetstream.StreamConfig, state State, r io.Reader) error {
	response, err := beginPut(ctx, nc, config, state)
	if err != nil {
		return err
	}
	var to struct {
		Subject string `json:"deliver_subject"`
	}
	if err := json.Unmarshal(response.Data, &to); err != nil {
		return err
	}
	chunk := make([]byte, chunkBytes)
	for {
		n, err := io.ReadFull(r, chunk)
		if n > 0 {
			if err := sendChunk(ctx, nc, to.Subject, chunk[:n]); err != nil {
				return err
			}
		}
		switch {
		case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
			return sendChunk(ctx, nc, to.Subject, nil) // marks the end; the reply comes once everything is stored
		case err != nil:
			// Send the end marker anyway, so that the server stops waiting. It rejects the
			// partial snapshot.
			_ = sendChunk(context.WithoutCancel(ctx), nc, to.Subject, nil)
			return err
		}
	}
}

// beginPut asks where to send the snapshot.
func beginPut(ctx context.Context, nc *nats.Conn, config jetstream.StreamConfig, state State) (*nats.Msg, error) {
	if config.Replicas > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, beginTimeout, ErrNotStarted)
		defer cancel()
	}
	response, err := apiRequest(ctx, nc, "$JS.API.STREAM.RESTORE."+config.Name, putRequest{config, state})
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return response, err
}

// sendChunk sends one chunk and waits for its acknowledgement. It retries on "no responders",
// because in a cluster the receiving server's subscription may not have propagated yet.
func sendChunk(ctx context.Context, nc *nats.Conn, subject string, chunk []byte) error {
	ctx, cancel := context.WithTimeout(ctx, chunkTimeout)
	defer cancel()
	for deadline := time.Now().Add(interestTimeout); ; {
		reply, err := nc.RequestWithContext(ctx, subject, chunk)
		switch {
		case err == nil:
			return apiError(reply.Data)
		case !errors.Is(err, nats.ErrNoResponders), time.Now().After(deadline), !pause.For(ctx.Done(), 20*time.Millisecond):
			return err
		}
	}
}
