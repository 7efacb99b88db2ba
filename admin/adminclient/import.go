package adminclient

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/importfile"
)

// What one request of an import holds at most.
const (
	chunkBytes = 256 << 10
	chunkLines = 2000
)

// Import sends conversations {id, owner, members, categories, created} in as many
// requests as they need. r holds JSON lines, a JSON array or CSV. A conversation that
// exists is updated; one that cannot be imported does not stop the others. The result is
// the total so far, also when an error ends the import early. progress, unless nil, is
// called after each request with that total; its Errors are nil.
func (c *Client) Import(ctx context.Context, r io.Reader, progress func(admin.ImportResponse)) (admin.ImportResponse, error) {
	i := importing{client: c, progress: progress}
	file, err := importfile.Read(r, int(c.nc.MaxPayload()), func(record importfile.Record) error {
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
	return i.sum, err
}

// importing is an import under way.
type importing struct {
	client   *Client
	progress func(admin.ImportResponse)
	sum      admin.ImportResponse
	chunk    []byte // JSON lines that are still to be sent
	lines    []int  // the line in the file of each
}

// add takes the next conversation, and first sends those before it if it does not fit.
func (i *importing) add(ctx context.Context, record importfile.Record) error {
	most := min(int(i.client.nc.MaxPayload()/2), chunkBytes)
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
func (i *importing) fail(ctx context.Context, record importfile.Record) error {
	if err := i.flush(ctx); err != nil { // so that the errors are in the order of the lines
		return err
	}
	why := admin.ErrBadRequest.Withf("%v", record.Err)
	if errors.Is(record.Err, importfile.ErrTooLong) {
		why = admin.ErrBadRequest.Withf("the conversation has more than %d bytes, which is the server's max_payload", i.client.nc.MaxPayload())
	}
	i.sum.Lines = record.Line
	i.sum.Failed++
	i.sum.Errors = append(i.sum.Errors, admin.LineError{Line: record.Line, Err: why})
	return nil
}

// flush sends the lines that are held, and adds up the results.
func (i *importing) flush(ctx context.Context) error {
	if len(i.lines) == 0 {
		return nil
	}
	chunk, lines := i.chunk, i.lines
	i.chunk, i.lines = chunk[:0], lines[:0]
	last := lines[len(lines)-1]
	var answer admin.ImportResponse
	if err := i.client.send(ctx, "conversation.import", chunk, &answer); err != nil {
		return fmt.Errorf("lines %d to %d: %w", lines[0], last, err)
	}
	for _, e := range answer.Errors {
		i.sum.Errors = append(i.sum.Errors, admin.LineError{Line: lines[e.Line-1], Err: e.Err})
	}
	i.sum.Lines = last
	i.sum.Created += answer.Created
	i.sum.Updated += answer.Updated
	i.sum.Unchanged += answer.Unchanged
	i.sum.Failed += answer.Failed
	if i.progress != nil {
		soFar := i.sum
		soFar.Errors = nil
		i.progress(soFar)
	}
	return nil
}
