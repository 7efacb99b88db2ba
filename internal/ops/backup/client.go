package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
)

// answerTimeout is how long an answer may take: while a cluster elects, nobody reads a
// stream.
const replyTimeout = 30 * time.Second

// leaveTimeout is how long who gives up waits for the server to have noticed.
const abortTimeout = 2 * time.Second

// ErrNoService is what a Client returns when nobody answers.
var ErrNoService = errors.New("no response: the server has stopped or has cancelled the operation")

// What became of a restore whose caller has given up.
var (
	ErrRestoreNotStarted = errors.New("interrupted before the upload finished: nothing has changed on the server")
	ErrRestoreContinues  = errors.New("interrupted, but the server continues the restore: an audit record of the kind restored marks its completion")
)

// Client asks a Service. What that refuses is a *status.Error. Safe for concurrent use.
type Client struct {
	nc      *nats.Conn
	keyName string
}

// NewClient returns a client on a connection with the key of that name, as
// admin.NewClient has it. The connection stays the caller's.
func NewClient(nc *nats.Conn, keyName string) *Client { return &Client{nc, keyName} }

// Take writes a whole backup to w.
func (c *Client) Take(ctx context.Context, w io.Writer, report Progress) error {
	job, err := c.begin(ctx, beginRequest{})
	if err != nil {
		return err
	}
	if err := c.download(ctx, job, w, report); err != nil {
		c.abort(job)
		return err
	}
	return nil
}

// download fetches the file, piece by piece.
func (c *Client) download(ctx context.Context, job string, w io.Writer, report Progress) error {
	bytes := int64(0)
	for number := 1; ; number++ {
		chunk, err := c.request(ctx, job, number, nil)
		if err != nil || len(chunk.Data) == 0 {
			return err
		}
		if _, err := w.Write(chunk.Data); err != nil {
			return err
		}
		bytes += int64(len(chunk.Data))
		report(chunk.Header.Get(streamHeader), bytes)
	}
}

// Restore has the server put back what the file of that many bytes holds.
// When ctx ends the error is ErrNotBegun, or ErrGoesOn.
func (c *Client) Restore(ctx context.Context, r io.Reader, bytes int64, opts RestoreOptions, report Progress) error {
	job, err := c.begin(ctx, beginRequest{Restore: true, RestoreOptions: opts, Bytes: bytes})
	if err != nil {
		return err
	}
	err = c.upload(ctx, job, r, report)
	if ctx.Err() != nil {
		err = ErrRestoreNotStarted
	}
	if err != nil {
		c.abort(job)
		return err
	}
	err = c.awaitRestored(ctx, job, bytes, report)
	if err != nil && ctx.Err() != nil {
		return ErrRestoreContinues
	}
	return err
}

// leave has the server end the job, so that the next one need not wait until it notices.
func (c *Client) abort(job string) {
	m := &nats.Msg{Subject: subjectRoot + job + "." + c.keyName, Header: nats.Header{chunkHeader: {invalidChunk}}, Data: []byte(invalidChunk)}
	_, _ = c.nc.RequestMsg(m, abortTimeout) // if it has not heard, it ends the job when nobody asks any more
}

// upload sends the file, piece by piece.
func (c *Client) upload(ctx context.Context, job string, r io.Reader, report Progress) error {
	chunk := make([]byte, chunkBytes)
	sent := int64(0)
	for number := 1; ; number++ {
		n, err := io.ReadFull(r, chunk)
		if n > 0 {
			if _, err := c.request(ctx, job, number, chunk[:n]); err != nil {
				return err
			}
			sent += int64(n)
			report("", sent)
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// awaitRestored returns when the server has put back what it was sent.
func (c *Client) awaitRestored(ctx context.Context, job string, sent int64, report Progress) error {
	for {
		reply, err := c.request(ctx, job, 0, nil)
		if err != nil {
			return err
		}
		var p progress
		if err := json.Unmarshal(reply.Data, &p); err != nil {
			return err
		}
		if p.Done {
			return nil
		}
		report(p.Stream, sent)
	}
}

func (c *Client) begin(ctx context.Context, r beginRequest) (job string, err error) {
	body, err := json.Marshal(r)
	if err != nil {
		return "", err
	}
	reply, err := c.request(ctx, beginVerb, 0, body)
	if err != nil {
		return "", err
	}
	var b beginResponse
	err = json.Unmarshal(reply.Data, &b)
	return b.Job, err
}

// ask sends one message; a number that is not 0 is a piece's. An answer that does not come
// is asked for once more.
func (c *Client) request(ctx context.Context, to string, number int, data []byte) (*nats.Msg, error) {
	m := &nats.Msg{Subject: subjectRoot + to + "." + c.keyName, Header: nats.Header{}, Data: data}
	if number > 0 {
		m.Header.Set(chunkHeader, strconv.Itoa(number))
	}
	for retry := number > 0; ; retry = false {
		attemptCtx, cancel := context.WithTimeout(ctx, replyTimeout)
		reply, err := c.nc.RequestMsgWithContext(attemptCtx, m)
		cancel()
		switch {
		case err == nil:
			return reply, replyError(reply)
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case errors.Is(err, nats.ErrNoResponders):
			return nil, ErrNoService
		case retry && errors.Is(err, context.DeadlineExceeded):
		default:
			return nil, fmt.Errorf("%w (%w)", ErrNoService, err)
		}
	}
}
