package backup

import (
	"bufio"
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/snapshot"
	"github.com/statuswire/statuswire/status"
)

// download is the transfer of a backup job. The file is generated as the client fetches it, and
// is never stored on the server.
type download struct {
	job        *job
	out        *io.PipeReader
	stream     atomic.Pointer[string] // the stream being read
	writerDone chan struct{}          // closed when the writing goroutine exits

	// Used only by handle, whose calls are sequential.
	lastChunk int       // number of the last chunk sent
	lastReply *nats.Msg // resent if the client missed it
}

func newDownload(j *job) *download {
	out, in := io.Pipe()
	d := &download{job: j, out: out, writerDone: make(chan struct{})}
	go func() { // exits when cleanup closes the pipe
		defer close(d.writerDone)
		buffered := bufio.NewWriterSize(in, chunkBytes)
		err := d.write(j.ctx, buffered)
		if err == nil {
			err = buffered.Flush()
		}
		in.CloseWithError(err)
	}()
	return d
}

func (d *download) handle(m *nats.Msg) (*nats.Msg, bool) {
	number, err := strconv.Atoi(m.Header.Get(chunkHeader))
	switch {
	case err == nil && number == d.lastChunk && d.lastReply != nil:
		return d.lastReply, len(d.lastReply.Data) == 0
	case err != nil || number != d.lastChunk+1:
		return errorReply(status.ErrBadRequest.Withf("chunk %s is out of order", status.Quote(m.Header.Get(chunkHeader)))), true
	}
	chunk := make([]byte, chunkBytes)
	n, err := io.ReadFull(d.out, chunk)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return errorReply(d.job.service.toStatusError(err)), true
	}
	d.lastChunk++
	d.lastReply = &nats.Msg{Data: chunk[:n], Header: nats.Header{}}
	if name := d.stream.Load(); name != nil {
		d.lastReply.Header.Set(streamHeader, *name)
	}
	if n == 0 {
		d.job.service.deps.Audit.Record(audit.Event{Kind: audit.KindBackupTaken, Actor: d.job.keyName})
	}
	return d.lastReply, n == 0
}

func (d *download) cleanup() {
	d.out.CloseWithError(context.Cause(d.job.ctx))
	<-d.writerDone
}

// write writes the whole file.
func (d *download) write(ctx context.Context, to io.Writer) error {
	s := d.job.service
	installation, err := s.deps.Issuer.PublicKey()
	if err != nil {
		return err
	}
	w := newWriter(to, Manifest{Version: s.opts.Version, Installation: installation, Node: s.opts.Node, Time: time.Now().UTC()})
	// Save the directory after the statuses, so that the conversation of every saved status is
	// in the backup too.
	for _, k := range slices.Backward(backupStreams()) {
		d.stream.Store(&k.name)
		if err := d.addStream(ctx, w, k.name); err != nil {
			return err
		}
	}
	return w.close(s.deps.Issuer)
}

// addStream writes one stream to the file.
func (d *download) addStream(ctx context.Context, w *writer, name string) error {
	nc := d.job.service.conns().forStream(name)
	if name == engine.StreamRuns {
		if found, err := d.job.service.conns().hasRuns(ctx); !found {
			return err
		}
	}
	entry := Stream{Name: name}
	if name == engine.StreamStatus {
		info, err := snapshot.StreamInfo(ctx, nc, name)
		if err != nil {
			return err
		}
		starts := history.StartsOf(info.Created, info.Config.Metadata)
		entry.Epoch = starts.Current()
		entry.Starts = starts.String()
		entry.Gaps = history.TruncationMarksOf(info.Config.Metadata, info.Created)
	}
	return w.addStream(entry, func(to io.Writer) (snapshot.State, error) { return d.takeSnapshot(ctx, nc, name, to) })
}

// takeSnapshot writes a snapshot that includes records replaced while it is being taken.
func (d *download) takeSnapshot(ctx context.Context, nc *nats.Conn, name string, to io.Writer) (snapshot.State, error) {
	switch openRuns := d.job.service.deps.OpenRuns; {
	case strings.HasPrefix(name, engine.BucketStream("")):
		return snapshot.TakeBucket(ctx, nc, name, to)
	case name == engine.StreamRuns && openRuns != nil:
		open, err := openRuns(ctx)
		if err != nil {
			return snapshot.State{}, err
		}
		return snapshot.TakeWith(ctx, nc, name, open, to)
	}
	return snapshot.Take(ctx, nc, name, to)
}
