package runexec

import (
	"crypto/subtle"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/runop"
)

// blockedOutputTimeout keeps a reader that does not take the output from holding up a question.
const blockedOutputTimeout = 5 * time.Second

// nestedHandler serves the requests of Parent.
type nestedHandler struct {
	secret   string
	reporter *reporter
	flush    func() // moves the output from the command's pipes to the reporter
}

func (h nestedHandler) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if subtle.ConstantTimeCompare([]byte(request.Header.Get("Authorization")), []byte(h.secret)) != 1 {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	r := h.reporter
	ctx := request.Context()
	path := request.URL.Path
	var sent notice
	body, _ := io.ReadAll(io.LimitReader(request.Body, runop.MaxServiceRequestBytes)) // only then is a disconnect noticed
	_ = json.Unmarshal(body, &sent)                                                   // other requests have no body
	switch path {
	case cancelledPath:
		reply := askEnclosing(ctx)
		reply.Cancelled = reply.Cancelled || r.mustStop()
		reply.Committed = reply.Committed || r.fate.IsCommitted()
		_ = json.NewEncoder(w).Encode(reply)
		return
	case hiddenPath:
		unlessBlocked(func() { r.job.NameHidden(sent.Hidden) })
		_ = json.NewEncoder(w).Encode(syncReply{Named: true})
		return
	}
	unlessBlocked(h.flush)
	attempt, err := r.sync(ctx, path == questionPath)
	reply := syncReply{Attempt: attempt, OutlivesDeletion: r.outlivesDeletion()}
	if err == nil {
		reply.Run = r.job.Start.Run // it no longer changes
	}
	switch {
	case path == noReturnPath && reply.OutlivesDeletion:
		reply.Passed = true
		err = nil
	case err != nil:
	case path == noReturnPath:
		err = r.passNoReturn(ctx, attempt)
		reply.Passed = err == nil
		reply.Cancelled = errors.Is(err, errCancelled)
		if reply.Cancelled {
			r.setState(func(s *state) { s.refused = true })
		}
	case sent.ID != "":
		release := r.questions.hold(sent.ID)
		defer func() {
			_ = http.NewResponseController(w).Flush() // fails if `ask` has gone
			<-ctx.Done()
			release()
		}()
		unlessBlocked(func() { r.job.ShowQuestion(sent.Line) })
	}
	if err != nil {
		reply.Error = err.Error()
	}
	_ = json.NewEncoder(w).Encode(reply) // fails if the nested command has gone
}

// unlessBlocked waits for a write to this process's output, but at most for blockedOutputTimeout.
func unlessBlocked(write func()) {
	written := make(chan struct{})
	go func() {
		write()
		close(written)
	}()
	pause.For(written, blockedOutputTimeout)
}
