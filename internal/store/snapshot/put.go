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
var ErrNotMade = &status.Error{Code: 500, ErrCode: 10062, Description: "the stream could not be created"}

// knownWithin is how long it may take until all servers of a cluster know that one of them
// listens.
const knownWithin = 3 * time.Second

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
	begun, err := ask(ctx, nc, "$JS.API.STREAM.RESTORE."+config.Name, putRequest{config, state})
	if err != nil {
		return err
	}
	var to struct {
		Subject string `json:"deliver_subject"`
	}
	if err := json.Unmarshal(begun.Data, &to); err != nil {
		return err
	}
	piece := make([]byte, chunkBytes)
	for {
		n, err := io.ReadFull(r, piece)
		if n > 0 {
			if err := give(ctx, nc, to.Subject, piece[:n]); err != nil {
				return err
			}
		}
		switch {
		case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
			return give(ctx, nc, to.Subject, nil) // it is whole; the answer comes when all is stored
		case err != nil:
			// The end, though it is none, or the server would wait for more. It refuses that.
			_ = give(context.WithoutCancel(ctx), nc, to.Subject, nil)
			return err
		}
	}
}

// give hands on one piece, and returns when it is taken. In a cluster the server that
// takes it may not be known here yet when it has said that it does.
func give(ctx context.Context, nc *nats.Conn, subject string, piece []byte) error {
	ctx, cancel := context.WithTimeout(ctx, pieceTimeout)
	defer cancel()
	for known := time.Now().Add(knownWithin); ; {
		answer, err := nc.RequestWithContext(ctx, subject, piece)
		switch {
		case err == nil:
			return refusal(answer.Data)
		case !errors.Is(err, nats.ErrNoResponders), time.Now().After(known), !pause.For(ctx.Done(), 20*time.Millisecond):
			return err
		}
	}
}
