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
//
// Any error reply at that stage is wrapped in it, because it may be the late failure of an earlier
// restore, which the cluster matches only by name (processStreamAssignmentResults).
var ErrNotStarted = errors.New("no node accepted the stream")

const (
	// interestTimeout is how long a new subscription may take to propagate through a cluster.
	interestTimeout = 3 * time.Second
	// groupPollInterval is how often awaitGroup asks for the stream's Raft group.
	groupPollInterval = 10 * time.Millisecond
)

// Put creates a stream from a snapshot. No stream with that name may exist. The stream cannot
// be read or written until it is complete, and messages beyond its limits are dropped at once.
// After an error, a partial stream may exist and should be deleted.
//
// The connection must be allowed to publish to $JS.API.STREAM.RESTORE.<stream>,
// $JS.SNAPSHOT.RESTORE.<stream>.> and $JS.API.STREAM.INFO.<stream>.
func Put(ctx context.Context, nc *nats.Conn, config jetstream.StreamConfig, state State, r io.Reader) error {
	err := put(ctx, nc, config, state, r)
	if err == nil && config.Replicas > 1 {
		err = awaitGroup(ctx, nc, config.Name)
	}
	if err != nil {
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
	if _, isReply := errors.AsType[*status.Error](err); isReply && config.Replicas > 1 {
		err = fmt.Errorf("%w: %w", ErrNotStarted, err)
	}
	return response, err
}

// awaitGroup waits until a replicated stream reports its Raft group. nats-server replies to a
// restore earlier, and then changes the stream's assignment without the lock under which an
// update reads it. A deletion before then makes the restore fail late (nats-server 2.15.3,
// monitorStream).
func awaitGroup(ctx context.Context, nc *nats.Conn, stream string) error {
	for {
		info, err := StreamInfo(ctx, nc, stream)
		if err != nil {
			return err
		}
		if info.Cluster != nil && info.Cluster.RaftGroup != "" {
			return nil
		}
		if !pause.For(ctx.Done(), groupPollInterval) {
			return ctx.Err()
		}
	}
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
