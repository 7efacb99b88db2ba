package backup

import (
	"encoding/json"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/status"
)

// A client requests a job on admin.backup.begin.<key name>, and continues on
// admin.backup.<job>.<key name>. It sends one request at a time, which is the only flow
// control. A request can be repeated if its reply is lost.
const (
	subjectRoot = "admin.backup."
	beginVerb   = "begin"
)

// chunkBytes is the size of a chunk, far below any max_payload.
const chunkBytes = 128 << 10

// RestoreOptions are an operator's choices for one restore.
type RestoreOptions struct {
	// Replace allows overwriting existing data.
	Replace bool `json:"replace,omitempty"`
	// KeepRunsOpen lets the backup's open runs continue instead of failing. That is safe only if
	// nothing has written to them since the backup began.
	KeepRunsOpen bool `json:"keep_runs_open,omitempty"`
	// BringBack names what returns although the server has removed it since the backup:
	// conversation:ID, member:ID:USER, category:ID:NAME or run:ID:RUN.
	BringBack []string `json:"bring_back,omitempty"`
	// AllowOld allows a backup that is older than Options.MarkerPeriod.
	AllowOld bool `json:"allow_old,omitempty"`
}

// Removed counts what a backup has and its restore has left out, because the server had removed it.
type Removed struct {
	Conversations int `json:"conversations"`
	Runs          int `json:"runs"` // without those of deleted conversations, and the steps of deleted runs
	Members       int `json:"members"`
	Owners        int `json:"owners"`
	Categories    int `json:"categories"`
}

// String returns a one-line summary.
func (r Removed) String() string {
	return fmt.Sprintf("%d conversations, %d runs, %d members, %d owners, %d categories", r.Conversations, r.Runs, r.Members, r.Owners, r.Categories)
}

// Result is the outcome of a restore.
type Result struct {
	// StillRemoved is nil if a node of release 0.9 has restored the backup, and so has undone all removals.
	StillRemoved *Removed `json:"still_removed,omitempty"`
}

// beginRequest starts a job.
type beginRequest struct {
	Restore bool `json:"restore,omitempty"`
	RestoreOptions
	Bytes int64 `json:"bytes,omitempty"` // size of the file to upload
}

type beginResponse struct {
	Job string `json:"job"`
}

// In a backup, chunkHeader is the number of the requested chunk, starting at 1. The reply
// carries the chunk and streamHeader. An empty chunk marks the end.
//
// In a restore, chunkHeader is the number of the chunk in the request. An empty request marks
// the end and starts the restore. The client repeats it until the reply, a progress, has Done
// set.
//
// In both, an out-of-order chunk number ends the job. invalidChunk is always out of order.
const (
	chunkHeader  = "Backup-Piece"
	streamHeader = "Backup-Stream"
	invalidChunk = "0"
)

// progress is the reply to a poll during a restore.
type progress struct {
	Stream string `json:"stream,omitempty"`
	Done   bool   `json:"done,omitempty"`
	Result
}

// jsonReply returns a reply with v encoded as JSON.
func jsonReply(v any) *nats.Msg {
	body, err := json.Marshal(v)
	if err != nil { // strings, numbers and booleans always marshal
		panic("backup: " + err.Error())
	}
	return &nats.Msg{Data: body}
}

// errorReply returns an error reply in the format of a NATS micro service.
func errorReply(err *status.Error) *nats.Msg {
	return &nats.Msg{Header: nats.Header{micro.ErrorHeader: {"refused"}}, Data: err.Response()}
}

// replyError returns the error in a reply, or nil.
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
