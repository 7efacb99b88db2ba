package runs_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// interrupted sometimes fails a write of the operation, or crashes the service while it is in
// progress. It then retries it as a client would.
func (x *modelTest) interrupted(op func() *status.Error) *status.Error {
	if n := x.random.IntN(15); n == 3 {
		return x.withFailedWrite(op)
	} else if n > 3 {
		return op()
	}
	service, crashed := x.Service, make(chan struct{})
	movesWatermark := x.random.IntN(2) == 0
	time.AfterFunc(time.Duration(x.random.IntN(600))*time.Microsecond, func() {
		if movesWatermark {
			service.MoveWatermark()
		}
		service.Crash()
		close(crashed)
	})
	statusErr := op()
	<-crashed
	x.restart()
	if statusErr != nil && statusErr.Retryable() {
		return op()
	}
	return statusErr
}

// withFailedWrite runs an operation while either webhooks or runs cannot be stored.
func (x *modelTest) withFailedWrite(op func() *status.Error) *status.Error {
	if x.random.IntN(2) == 0 {
		x.webhooks.failing.Store(true)
	} else {
		x.FailWrites()
	}
	statusErr := op()
	x.webhooks.failing.Store(false)
	x.restart()
	if statusErr != nil && statusErr.Retryable() {
		return op()
	}
	return statusErr
}

// expire lets the ended runs expire.
func (x *modelTest) expire() {
	for _, m := range x.runs {
		if m.state.Ended() {
			x.awaitExpiry(m.id)
			m.forget()
		}
	}
	x.AssumeRetention(24 * time.Hour)
}

func (x *modelTest) deleteConversation() {
	x.check("the deletion", x.interrupted(func() *status.Error {
		statusErr, _ := errors.AsType[*status.Error](x.Delete(x.t.Context(), x.c))
		return statusErr
	}), nil)
	for i, m := range x.runs {
		if last := x.webhooks.last(m.id); m.openRunError() == nil && (last.Kind != "ended" || last.State != status.RunFailed) {
			x.t.Fatalf("%s: the last webhook of %s is %+v", x.c, m.id, last)
		}
		if m.state == "" {
			continue
		}
		x.check("a delta of a deleted run", x.publish("engine", delta(m.id, "p0", "late", "text")), status.ErrRunDeleted)
		// New work has a new id.
		x.deleted++
		m.id = fmt.Sprint("job.new:", x.deleted)
		m.events = nil
		m.forget()
		if x.file != nil { // a restore does not bring the deleted run back
			*x.saved[i] = *m
			x.saved[i].forget()
		}
	}
}

// outage simulates an outage longer than the retention of statuses.
func (x *modelTest) outage() {
	x.Crash()
	x.dropHistory()
	x.restart()
	for _, m := range x.runs {
		m.events, m.retained, m.behind = nil, map[string]string{}, true
	}
}

// backUpOrRestore takes a backup, or restores the one that it took before.
func (x *modelTest) backUpOrRestore() {
	if x.file != nil {
		x.backups.restore(x.file, false)
		for i, m := range x.saved {
			m.fromBackup = m.state != ""
			if m.openRunError() != nil {
				continue
			}
			m.event("ended", status.RunFailed)
			m.rev, m.restored = x.get(m.id).Rev, true
			if m.rev <= x.runs[i].rev {
				x.t.Fatalf("%s: the rev of %s went from %d to %d", x.c, m.id, x.runs[i].rev, m.rev)
			}
		}
		x.runs, x.file = x.saved, nil
		return
	}
	x.file, x.saved = x.backups.take(), nil
	for _, m := range x.runs {
		saved := *m
		saved.parts, saved.retained, saved.ids = maps.Clone(m.parts), maps.Clone(m.retained), maps.Clone(m.ids)
		saved.questions, saved.closed, saved.events = maps.Clone(m.questions), maps.Clone(m.closed), slices.Clone(m.events)
		x.saved = append(x.saved, &saved)
	}
	if x.random.IntN(2) == 0 { // as in a planned migration
		x.backups.restore(x.file, true)
	}
}

func (x *modelTest) elapse() {
	x.Elapse(time.Hour)
	x.archived = true
	for _, m := range x.runs {
		if m.shortTimeout && m.state == status.RunRunning {
			testkit.Eventually(x.t, m.id+" ends", func() bool {
				if x.do("", nil, `{"op":"get","run":%q,"wait":"3s","rev":%d}`, m.id, m.rev).State.Ended() {
					return true
				}
				x.Elapse(time.Hour) // a stall of the test has restarted the timeout
				return false
			})
			x.get(m.id) // returns after the last write of the event
			switch {
			case !m.leftWaiting:
				m.event("ended", status.RunTimedOut)
			case m.lostAttempts:
				m.event("ended", status.RunFailed)
				m.restored = true // it has an error too
			default:
				m.event("ended", status.RunCancelled)
			}
		}
	}
}
