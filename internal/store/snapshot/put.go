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

// ErrExists is what Put returns when there is a stream of the name.
var ErrExists = &status.Error{Code: 400, ErrCode: 10130, Description: "a stream with this name already exists"} // as nats-server 2.15.2 has it

// ErrNotMade is what Put returns when all was sent and there is no stream all the same, as
// when the folder of the account goes with the last stream in it.
var ErrNotCreated = &status.Error{Code: 500, ErrCode: 10062, Description: "the stream could not be created"}

// knownWithin is how long it may take until all servers of a cluster know that one of them
// listens.
const interestTimeout = 3 * time.Second

// Put makes a stream that has what the snapshot holds; there must be none of its name.
// Nothing is stored in it by others, nor read, before it is whole. What its limits do not
// let it keep is dropped at once. After an error a part of the stream may be there: delete
// it.
//
// The connection may publish $JS.API.STREAM.RESTORE.<stream> and
// $JS.SNAPSHOT.RESTORE.<stream>.>.
func Put(ctx context.Context, nc *nats.Conn, config jetstream.StreamConfig, state State, r io.Reader) error {
	if err := put(ctx, nc, config, state, r); err != nil {
		return fmt.Errorf("restore stream %s: %w", config.Name, err)
	}
	return nil
}

func put(ctx context.Context, nc *nats.Conn, config jetstream.StreamConfig, state State, r io.Reader) error {
	response, err := apiRequest(ctx, nc, "$JS.API.STREAM.RESTORE."+config.Name, putRequest{config, state})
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
			return sendChunk(ctx, nc, to.Subject, nil) // it is whole; the answer comes when all is stored
		case err != nil:
			// The end, though it is none, or the server would wait for more. It refuses that.
			_ = sendChunk(context.WithoutCancel(ctx), nc, to.Subject, nil)
			return err
		}
	}
}

// give hands on one piece, and returns when it is taken. In a cluster the server that
// takes it may not be known here yet when it has said that it does.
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
