package adminrpc

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/statuswire/statuswire/internal/ops/importfile"
	"github.com/statuswire/statuswire/status"
)

// What one request of an import holds at most.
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
	i := importing[R, E]{caller: c, progress: progress}
	file, err := importfile.Read(r, int(c.maxPayload()), func(record importfile.Record) error {
		if record.Err != nil {
			return i.fail(ctx, record)
		}
		return i.add(ctx, record)
	})
	i.sum.Warnings = file.Warnings
	if err == nil {
		err = i.flush(ctx)
	}
	if err == nil {
		i.sum.Lines = file.Lines
	}
	return R(i.sum), err
}

// importing is an import under way.
type importing[R ~importResult[E], E ~lineError] struct {
	caller   Caller
	progress func(R)
	sum      importResult[E]
	chunk    []byte // JSON lines that are still to be sent
	lines    []int  // the line in the file of each
}

// add takes the next conversation, and first sends those before it if it does not fit.
func (i *importing[R, E]) add(ctx context.Context, record importfile.Record) error {
	most := min(int(i.caller.maxPayload()/2), chunkBytes)
	if len(i.chunk)+len(record.JSON) > most || len(i.lines) == chunkLines {
		if err := i.flush(ctx); err != nil {
			return err
		}
	}
	if len(i.lines) > 0 {
		i.chunk = append(i.chunk, '\n')
	}
	i.chunk, i.lines = append(i.chunk, record.JSON...), append(i.lines, record.Line)
	return nil
}

// fail counts a conversation that cannot be sent.
func (i *importing[R, E]) fail(ctx context.Context, record importfile.Record) error {
	if err := i.flush(ctx); err != nil { // so that the errors are in the order of the lines
		return err
	}
	why := status.ErrBadRequest.Withf("%v", record.Err)
	if errors.Is(record.Err, importfile.ErrTooLong) {
		why = status.ErrBadRequest.Withf("the conversation has more than %d bytes, which is the server's max_payload", i.caller.maxPayload())
	}
	i.sum.Lines = record.Line
	i.sum.Failed++
	i.sum.Errors = append(i.sum.Errors, E{Line: record.Line, Err: why})
	return nil
}

// flush sends the lines that are held, and adds up the results.
func (i *importing[R, E]) flush(ctx context.Context) error {
	if len(i.lines) == 0 {
		return nil
	}
	chunk, lines := i.chunk, i.lines
	i.chunk, i.lines = chunk[:0], lines[:0]
	last := lines[len(lines)-1]
	var answer importResult[lineError]
	if err := i.caller.send(ctx, "conversation.import", chunk, &answer); err != nil {
		return fmt.Errorf("lines %d to %d: %w", lines[0], last, err)
	}
	for _, e := range answer.Errors {
		i.sum.Errors = append(i.sum.Errors, E{Line: lines[e.Line-1], Err: e.Err})
	}
	i.sum.Lines = last
	i.sum.Created += answer.Created
	i.sum.Updated += answer.Updated
	i.sum.Unchanged += answer.Unchanged
	i.sum.Failed += answer.Failed
	if i.progress != nil {
		soFar := i.sum
		soFar.Errors = nil
		i.progress(R(soFar))
	}
	return nil
}
