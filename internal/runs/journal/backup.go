package journal

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// OpenRecords returns the records that events may still replace, and the bookmark. A backup reads them before
// its snapshot of RUNS, which would miss a run whose record is replaced during the snapshot.
func (s *Store) OpenRecords(ctx context.Context) (open []snapshot.Message, err error) {
	bySubject := map[string]snapshot.Message{}
	err = s.scanRuns(ctx, subjectsOf("*", kindState), 0, func(seq uint64, _ natsproto.Header, data []byte) bool {
		rec, ok := state.Decode(data)
		if !ok {
			return true
		}
		subject := keyOf(&rec).subject(kindState)
		delete(bySubject, subject) // a run's last record counts
		if rec.MayChange() {
			bySubject[subject] = snapshot.Message{Subject: subject, Sequence: seq, Time: rec.StartedAt, Data: data}
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	bookmark, err := s.bookmarkForBackup(ctx)
	if bookmark.Sequence != 0 {
		bySubject[BookmarkSubject] = bookmark
	}
	return slices.SortedFunc(maps.Values(bySubject), func(a, b snapshot.Message) int { return cmp.Compare(a.Sequence, b.Sequence) }), err
}

// Restore passes the RUNS messages of a backup, which each iterates over, to write. Records
// go through state.Record.FromBackup. Text without a record is dropped, because a new run with the
// same ID would otherwise start with it. So is the watermark, which may be newer than a record.
func Restore(each func(func(snapshot.Message) error) error, keepOpen bool, write func(snapshot.Message) error) error {
	recorded := map[string]bool{}
	chunkBytes := map[string]int{}
	err := each(func(m snapshot.Message) error {
		if run, kind := splitSubject(m.Subject); kind == kindState {
			recorded[run] = true
		} else {
			chunkBytes[m.Subject] += len(m.Data) + chunkOverhead
		}
		return nil
	})
	if err != nil {
		return err
	}
	return each(func(m snapshot.Message) (err error) {
		switch run, kind := splitSubject(m.Subject); {
		case strings.HasPrefix(kind, kindText) && !recorded[run], m.Subject == watermarkSubject:
			return nil
		case m.Subject == BookmarkSubject:
			m.Header = newRestoreHeader()
		case kind == kindState:
			if m.Data, err = markRestored(m.Data, keepOpen, chunkBytes); err != nil {
				return err
			}
		}
		return write(m)
	})
}

// splitSubject separates the last token of a subject of RUNS.
func splitSubject(subject string) (run, kind string) {
	i := strings.LastIndexByte(subject, '.') + 1
	return subject[:i], subject[i:]
}

func markRestored(data []byte, keepOpen bool, chunkBytes map[string]int) ([]byte, error) {
	rec, ok := state.Decode(data)
	if !ok {
		return data, nil
	}
	textSubject := keyOf(&rec).subject(textKind(rec.Generation))
	rec, changed := rec.FromBackup(chunkBytes[textSubject], keepOpen, time.Now())
	if !changed {
		return data, nil
	}
	return strictjson.Encode(rec)
}
