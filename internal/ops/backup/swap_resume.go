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

	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// noteSuffix is that of the note beside a copy.
const journalSuffix = ".note"

// note says that a stream is being replaced, of which there is a copy.
type journal struct {
	Stream string    `json:"stream"`
	Epoch  string    `json:"epoch"`
	Time   time.Time `json:"time"` // what is stored later is nobody's copy
}

// note has copy and note on the disk before anything is deleted.
func (s *swap) writeJournal() error {
	text, err := json.Marshal(journal{s.config.Name, s.Epoch(), time.Now()})
	if err != nil {
		return err
	}
	file, err := os.OpenFile(s.oldCopy.Name()+journalSuffix, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	return errors.Join(err, s.oldCopy.Sync(), file.Sync(), file.Close())
}

// forget removes a copy, and before it its note.
func removeCopy(copyPath string) error {
	err := os.Remove(copyPath + journalSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return errors.Join(err, os.Remove(copyPath))
}

// resumeSwaps puts back every stream that was being replaced when the process ended, and calls
// said for each. conn has the connection that may do it. What was stored since, as on other
// servers of a cluster, comes behind. Then it empties the folder, but for the copies of
// streams that could not be put back.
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
			continue // nothing had been deleted yet
		}
		err = n.rollBack(ctx, conn(n.Stream), filepath.Join(dir, copyPath))
		kept[copyPath], kept[file.Name()] = err != nil, err != nil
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

// undo puts the copy in the place of what there is of the stream. The note stays until that
// is done.
func (n journal) rollBack(ctx context.Context, nc *nats.Conn, copyPath string) (err error) {
	open := func() (io.ReadCloser, error) { return os.Open(copyPath) }
	var original snapshot.State
	if err := snapshot.Read(open, func(in *snapshot.Reader) error { original = in.State; return nil }); err != nil {
		return err
	}
	s, err := beginSwap(ctx, nc, n.Stream, filepath.Dir(copyPath))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.End()) }()
	state, write, err := s.appendNewer(n.Time, original, func(w *snapshot.Writer) error {
		return snapshot.Read(open, func(in *snapshot.Reader) error { return in.Each(w.Write) }) // a second attempt begins anew
	})
	if err != nil {
		return errors.Join(err, s.reopen(ctx))
	}
	epoch := n.Epoch
	if state.Last > original.Last {
		epoch = "" // its sequences were others
	}
	if err := s.put(ctx, epoch, state, write); err != nil {
		return fmt.Errorf("roll back the stream %s: %w", n.Stream, err)
	}
	return nil
}
