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

// replyTimeout limits the wait for a reply. It allows for a leader election, during which
// streams cannot be read.
const replyTimeout = 30 * time.Second

// abortTimeout is how long an aborting client waits for the server to confirm.
const abortTimeout = 2 * time.Second

// ErrNoService is returned when the backup service does not respond.
var ErrNoService = errors.New("no response: the server has stopped or has cancelled the operation")

// Errors that report the state of a restore after the caller's context has ended.
var (
	ErrRestoreNotStarted = errors.New("interrupted before the upload finished: nothing has changed on the server")
	ErrRestoreContinues  = errors.New("interrupted, but the server continues the restore: an audit record of the kind restored marks its completion")
)

// Client sends requests to a Service. Error replies are returned as *status.Error. It is safe
// for concurrent use.
type Client struct {
	nc      *nats.Conn
	keyName string
}

// NewClient returns a client for a connection that is authenticated with the named key, like
// adminclient.New. The caller must close the connection.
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

// download fetches the file in chunks.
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

// Restore uploads a backup of the given size and waits until the server has restored it. If ctx
// ends first, it returns ErrRestoreNotStarted or ErrRestoreContinues.
func (c *Client) Restore(ctx context.Context, r io.Reader, bytes int64, opts RestoreOptions, report Progress) (Result, error) {
	job, err := c.begin(ctx, beginRequest{Restore: true, RestoreOptions: opts, Bytes: bytes})
	if err != nil {
		return Result{}, err
	}
	err = c.upload(ctx, job, r, report)
	if ctx.Err() != nil {
		err = ErrRestoreNotStarted
	}
	if err != nil {
		c.abort(job)
		return Result{}, err
	}
	result, err := c.awaitRestored(ctx, job, bytes, report)
	if err != nil && ctx.Err() != nil {
		return Result{}, ErrRestoreContinues
	}
	return result, err
}

// abort ends the job on the server, so that the next job need not wait for the idle timeout.
func (c *Client) abort(job string) {
	m := &nats.Msg{Subject: subjectRoot + job + "." + c.keyName, Header: nats.Header{chunkHeader: {invalidChunk}}, Data: []byte(invalidChunk)}
	_, _ = c.nc.RequestMsg(m, abortTimeout) // on failure, the idle timeout ends the job
}

// upload sends the file in chunks.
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

// awaitRestored polls until the server has restored the uploaded file.
func (c *Client) awaitRestored(ctx context.Context, job string, sent int64, report Progress) (Result, error) {
	for {
		reply, err := c.request(ctx, job, 0, nil)
		if err != nil {
			return Result{}, err
		}
		var p progress
		if err := json.Unmarshal(reply.Data, &p); err != nil || p.Done {
			return p.Result, err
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

// request sends one request. A nonzero number identifies a chunk, and such a request is retried
// once after a timeout.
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
