package adminrpc

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/statuswire/statuswire/internal/ops/importfile"
	"github.com/statuswire/statuswire/status"
)

// Limits of one import request.
const (
	chunkBytes = 256 << 10
	chunkLines = 2000
)

// lineError and importResult are the underlying types of admin.LineError and
// admin.ImportResponse, which this package cannot import.
type (
	lineError = struct {
		Line int           `json:"line"`
		Err  *status.Error `json:"error"`
	}
	importResult[E ~lineError] = struct {
		Lines     int      `json:"lines"`
		Created   int      `json:"created"`
		Updated   int      `json:"updated"`
		Unchanged int      `json:"unchanged"`
		Failed    int      `json:"failed"`
		Errors    []E      `json:"errors,omitempty"`
		Warnings  []string `json:"warnings,omitempty"`
	}
)

// Import implements adminclient.Client.Import; R is admin.ImportResponse.
func Import[R ~importResult[E], E ~lineError](ctx context.Context, c Caller, r io.Reader, progress func(R)) (R, error) {
	i := importer[R, E]{caller: c, progress: progress}
	file, err := importfile.Read(r, int(c.maxPayload()), func(record importfile.Record) error {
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
	return R(i.total), err
}

// importer holds the state of an import in progress.
type importer[R ~importResult[E], E ~lineError] struct {
	caller   Caller
	progress func(R)
	total    importResult[E]
	chunk    []byte // JSON lines not yet sent
	lines    []int  // their line numbers in the file
}

// add appends a conversation to the chunk, flushing first if it does not fit.
func (i *importer[R, E]) add(ctx context.Context, record importfile.Record) error {
	maxBytes := min(int(i.caller.maxPayload()/2), chunkBytes)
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
func (i *importer[R, E]) fail(ctx context.Context, record importfile.Record) error {
	if err := i.flush(ctx); err != nil { // keeps the errors in line order
		return err
	}
	lineErr := status.ErrBadRequest.Withf("%v", record.Err)
	if errors.Is(record.Err, importfile.ErrTooLong) {
		lineErr = status.ErrBadRequest.Withf("the conversation has more than %d bytes, which is the server's max_payload", i.caller.maxPayload())
	}
	i.total.Lines = record.Line
	i.total.Failed++
	i.total.Errors = append(i.total.Errors, E{Line: record.Line, Err: lineErr})
	return nil
}

// flush sends the buffered lines and adds the results to the total.
func (i *importer[R, E]) flush(ctx context.Context) error {
	if len(i.lines) == 0 {
		return nil
	}
	chunk := i.chunk
	lines := i.lines
	i.chunk = chunk[:0]
	i.lines = lines[:0]
	last := lines[len(lines)-1]
	var response importResult[lineError]
	if err := i.caller.send(ctx, "conversation.import", chunk, &response); err != nil {
		return fmt.Errorf("lines %d to %d: %w", lines[0], last, err)
	}
	for _, e := range response.Errors {
		i.total.Errors = append(i.total.Errors, E{Line: lines[e.Line-1], Err: e.Err})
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
		i.progress(R(soFar))
	}
	return nil
}
