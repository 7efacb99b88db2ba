package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/durable"
	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// journalSuffix is appended to the file name of a copy to name its journal.
const journalSuffix = ".note"

// journal records that a stream has been copied and is being replaced.
type journal struct {
	Stream string    `json:"stream"`
	Epoch  string    `json:"epoch"`
	Starts string    `json:"starts,omitempty"`
	Time   time.Time `json:"time"` // messages stored later are not in the copy
}

// writeJournal writes the journal and syncs it and the copy to disk. It must be called before
// the stream is deleted.
func (s *swap) writeJournal() error {
	text, err := json.Marshal(journal{s.config.Name, s.Starts.Current(), s.Starts.String(), time.Now()})
	if err != nil {
		return err
	}
	file, err := os.OpenFile(s.oldCopy.Name()+journalSuffix, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	return errors.Join(err, s.oldCopy.Sync(), file.Sync(), file.Close(), durable.SyncPath(filepath.Dir(file.Name())))
}

// removeCopy removes a copy's journal, and then the copy.
func removeCopy(copyPath string) error {
	err := os.Remove(copyPath + journalSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return errors.Join(err, os.Remove(copyPath))
}

// resumeSwaps rolls back every stream that was being replaced when the process exited, and
// calls report for each. conn returns the connection to use for a stream. Messages stored
// since, for example through other nodes, are appended. It then empties dir, except for the
// copies of streams whose rollback failed.
func resumeSwaps(ctx context.Context, dir string, conn func(stream string) *nats.Conn, report func(stream string, err error)) error {
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	kept := map[string]bool{}
	for _, file := range files {
		copyPath, isJournal := strings.CutSuffix(file.Name(), journalSuffix)
		if !isJournal {
			continue
		}
		var n journal
		text, err := os.ReadFile(filepath.Join(dir, file.Name()))
		if err != nil {
			return err
		}
		if json.Unmarshal(text, &n) != nil {
			continue // incomplete journal: the stream was not deleted yet
		}
		err = n.rollBack(ctx, conn(n.Stream), filepath.Join(dir, copyPath))
		kept[copyPath] = err != nil
		kept[file.Name()] = err != nil
		report(n.Stream, err)
	}
	var errs []error
	for _, file := range files {
		if !kept[file.Name()] {
			errs = append(errs, os.RemoveAll(filepath.Join(dir, file.Name())))
		}
	}
	return errors.Join(errs...)
}

// rollBack replaces the stream with its copy. The journal is kept until that succeeds.
func (j journal) rollBack(ctx context.Context, nc *nats.Conn, copyPath string) (err error) {
	open := func() (io.ReadCloser, error) { return os.Open(copyPath) }
	var original snapshot.State
	if err := snapshot.Read(open, func(in *snapshot.Reader) error { original = in.State; return nil }); err != nil {
		return err
	}
	s, err := beginSwap(ctx, nc, j.Stream, filepath.Dir(copyPath))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.End()) }()
	state, write, err := s.appendNewer(j.Time, original, func(w *snapshot.Writer) error {
		return snapshot.Read(open, func(in *snapshot.Reader) error { return in.Each(w.Write) }) // reopened for each attempt
	})
	if err != nil {
		return errors.Join(err, s.reopen(ctx))
	}
	starts := streampos.ParseStarts(j.Starts, j.Epoch)
	if state.Last > original.Last {
		starts = nil // the appended messages were renumbered
	}
	if err := s.put(ctx, starts, state, write); err != nil {
		return fmt.Errorf("roll back the stream %s: %w", j.Stream, err)
	}
	return nil
}
