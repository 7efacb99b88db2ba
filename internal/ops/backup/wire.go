package backup

import (
	"encoding/json"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/status"
)

// Who asks publishes admin.backup.begin.<who>, and then goes on with the job that it was
// given, on admin.backup.<job>.<who>: one message after the other, which is all the flow
// control that there is. An answer that is lost can be asked for again.
const (
	subjectRoot = "admin.backup."
	beginVerb   = "begin"
)

// pieceBytes is how much one message brings, far below any max_payload.
const chunkBytes = 128 << 10

// RestoreOptions are an operator's choices for one restore.
type RestoreOptions struct {
	// Replace allows overwriting existing data.
	Replace bool `json:"replace,omitempty"`
	// KeepRunsOpen lets the backup's open runs continue instead of failing. That is safe only if
	// nothing has written to them since the backup began.
	KeepRunsOpen bool `json:"keep_runs_open,omitempty"`
}

// beginRequest asks for a job.
type beginRequest struct {
	Restore bool `json:"restore,omitempty"`
	RestoreOptions
	Bytes int64 `json:"bytes,omitempty"` // of the file that is to come
}

type beginResponse struct {
	Job string `json:"job"`
}

// Of a backup: pieceHeader is the number of the piece that is wanted, from 1. The answer is
// the piece, with streamHeader; an empty one is the end.
//
// Of a restore: pieceHeader is the number of the piece that the message brings. An empty one
// is the end, and has what was sent put back. It is sent again and again until the answer, a
// progress, says that all is done.
//
// Of both: a piece that does not come next ends the job, and noPiece never does.
const (
	chunkHeader  = "Backup-Piece"
	streamHeader = "Backup-Stream"
	invalidChunk = "0"
)

// progress is how far a restore is.
type progress struct {
	Stream string `json:"stream,omitempty"`
	Done   bool   `json:"done,omitempty"`
}

// answerOf is a JSON answer.
func jsonReply(v any) *nats.Msg {
	body, err := json.Marshal(v)
	if err != nil { // strings and booleans always marshal
		panic("backup: " + err.Error())
	}
	return &nats.Msg{Data: body}
}

// refusalOf is what a NATS micro service answers.
func errorReply(err *status.Error) *nats.Msg {
	return &nats.Msg{Header: nats.Header{micro.ErrorHeader: {"refused"}}, Data: err.Response()}
}

// refusedBy is the error that the answer is, if it is one.
func replyError(m *nats.Msg) error {
	if m.Header.Get(micro.ErrorHeader) == "" {
		return nil
	}
	var a struct {
		Error *status.Error `json:"error"`
	}
	if json.Unmarshal(m.Data, &a) != nil || a.Error == nil {
		return status.ErrInternal
	}
	return a.Error
}
