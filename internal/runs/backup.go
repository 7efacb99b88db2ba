package runs

import (
	"context"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// OpenRecords returns the records that events may still replace. A backup reads them before its
// snapshot of RUNS, which would miss a run whose record is replaced during the snapshot.
func (s *Service) OpenRecords(ctx context.Context) (open []snapshot.Message, err error) {
	err = scan(ctx, s.deps.State, streamRuns, subjectsOf("*", kindState), 0, func(seq uint64, _ nats.Header, data []byte) bool {
		if rec, ok := decodeRecord(data); ok && (!rec.State.Ended() || rec.restartable() || rec.Pending != nil) {
			open = append(open, snapshot.Message{Subject: runSubject(rec.Conversation, rec.ID, kindState), Sequence: seq, Time: rec.StartedAt, Data: data})
		}
		return true
	})
	return open, err
}

// Restore passes the RUNS messages of a backup, which each iterates over, to write. Unless
// keepOpen is set, the records of open runs are marked so that the next owner ends them. Text
// without a record is dropped, because a new run with the same ID would otherwise start with
// it.
func Restore(each func(func(snapshot.Message) error) error, keepOpen bool, write func(snapshot.Message) error) error {
	recorded, chunkBytes := map[string]bool{}, map[string]int{}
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
		case strings.HasPrefix(kind, kindText) && !recorded[run]:
			return nil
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
	rec, ok := decodeRecord(data)
	if ok && rec.State.Ended() && chunkBytes[runSubject(rec.Conversation, rec.ID, textKind(rec.Generation))] < rec.ChunkBytes && rec.restartable() {
		rec.Evicted, rec.ChunkBytes = true, 0 // a restart purged its text during the backup
		return strictjson.Encode(rec)
	}
	if !ok || rec.State.Ended() || rec.Restored {
		return data, nil
	}
	if rec.Restored = !keepOpen; keepOpen {
		rec.KeptAt = time.Now().UTC()
	}
	return strictjson.Encode(rec)
}
