package adminclient

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/ops/adminrpc"
	"github.com/statuswire/statuswire/internal/ops/importfile"
	"github.com/statuswire/statuswire/status"
)

// Limits of one import request.
const (
	chunkBytes = 256 << 10
	chunkLines = 2000
)

// Import creates or updates the conversations {id, owner, members, categories, created} in r,
// which holds JSON lines, a JSON array or CSV. It splits them into as many requests as needed.
// A conversation that fails does not stop the others. The result is the running total, even if
// an error ends the import early. If progress is not nil, it is called after each request with
// that total, without Errors.
func (c *Client) Import(ctx context.Context, r io.Reader, progress func(admin.ImportResponse)) (admin.ImportResponse, error) {
	i := importer{caller: c.caller(), progress: progress}
	file, err := importfile.Read(r, int(c.caller().MaxPayload()), func(record importfile.Record) error {
		if record.Err != nil {
			return i.fail(ctx, record)
		}
		return i.add(ctx, record)
	})
	i.total.Warnings = file.Warnings
	if err == nil {
		err = i.flush(ctx)
	}
	if err == nil {
		i.total.Lines = file.Lines
	}
	return i.total, err
}

// importer holds the state of an import in progress.
type importer struct {
	caller   adminrpc.Caller
	progress func(admin.ImportResponse)
	total    admin.ImportResponse
	chunk    []byte // JSON lines not yet sent
	lines    []int  // their line numbers in the file
}

// add appends a conversation to the chunk, flushing first if it does not fit.
func (i *importer) add(ctx context.Context, record importfile.Record) error {
	maxBytes := min(int(i.caller.MaxPayload()/2), chunkBytes)
	if len(i.chunk)+len(record.JSON) > maxBytes || len(i.lines) == chunkLines {
		if err := i.flush(ctx); err != nil {
			return err
		}
	}
	if len(i.lines) > 0 {
		i.chunk = append(i.chunk, '\n')
	}
	i.chunk = append(i.chunk, record.JSON...)
	i.lines = append(i.lines, record.Line)
	return nil
}

// fail records a conversation that cannot be sent.
func (i *importer) fail(ctx context.Context, record importfile.Record) error {
	if err := i.flush(ctx); err != nil { // keeps the errors in line order
		return err
	}
	lineErr := status.ErrBadRequest.Withf("%v", record.Err)
	if errors.Is(record.Err, importfile.ErrTooLong) {
		lineErr = status.ErrBadRequest.Withf("the conversation has more than %d bytes, which is the server's max_payload", i.caller.MaxPayload())
	}
	i.total.Lines = record.Line
	i.total.Failed++
	i.total.Errors = append(i.total.Errors, admin.LineError{Line: record.Line, Err: lineErr})
	return nil
}

// flush sends the buffered lines and adds the results to the total.
func (i *importer) flush(ctx context.Context) error {
	if len(i.lines) == 0 {
		return nil
	}
	chunk := i.chunk
	lines := i.lines
	i.chunk = chunk[:0]
	i.lines = lines[:0]
	last := lines[len(lines)-1]
	var response admin.ImportResponse
	if err := i.caller.Send(ctx, "conversation.import", chunk, &response); err != nil {
		return fmt.Errorf("lines %d to %d: %w", lines[0], last, err)
	}
	for _, e := range response.Errors {
		i.total.Errors = append(i.total.Errors, admin.LineError{Line: lines[e.Line-1], Err: e.Err})
	}
	i.total.Warnings = append(i.total.Warnings, response.Warnings...)
	i.total.Lines = last
	i.total.Created += response.Created
	i.total.Updated += response.Updated
	i.total.Unchanged += response.Unchanged
	i.total.Failed += response.Failed
	if i.progress != nil {
		soFar := i.total
		soFar.Errors = nil
		i.progress(soFar)
	}
	return nil
}
