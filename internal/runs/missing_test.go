//go:build integration

package runs_test

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// lose reports a delta that intake has rejected with a reply.
func (s *server) lose(payload string, reason *status.Error) {
	s.Lost(s.message("engine", payload, "_INBOX.worker.1"), reason)
}

func (s *server) endAsCompleted(run string, want *status.Error) {
	s.t.Helper()
	s.do("", want, `{"op":"end","run":%q,"state":"completed"}`, run)
}

func TestRunCompletesOnlyAfterRejectedDeltaIsRetried(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	var deposed atomic.Bool
	s.deps.IsLeader = func() bool { return !deposed.Load() }
	s.restart()
	for name, lose := range map[string]func(run string){
		"overload": func(run string) { s.lose(delta(run, "a", "2", "NOT "), status.ErrOverloaded) },
		"election": func(run string) {
			deposed.Store(true)
			defer deposed.Store(false)
			s.Reload()
			s.lose(delta(run, "a", "2", "NOT "), status.ErrUnavailable)
		},
		"crash": func(run string) {
			s.lose(delta(run, "a", "2", "NOT "), status.ErrOverloaded)
			testkit.Eventually(t, "the loss is stored", func() (stored bool) {
				testkit.Must(t, scan(t.Context(), s.state, "RUNS", "run.c."+run+".state", func(_ uint64, _ nats.Header, data []byte) bool {
					stored = bytes.Contains(data, []byte(`"missing"`))
					return true
				}))
				return stored
			})
			s.restart()
		},
	} {
		for _, retried := range []bool{false, true} {
			run := fmt.Sprint(name, retried)
			s.do("", nil, `{"op":"start","run":%q}`, run)
			s.append(nil, run, "a", "1", "Do ")
			lose(run)
			s.wantText(run, "a", "Do ")
			if retried {
				s.append(nil, run, "a", "2", "NOT ")
				s.endAsCompleted(run, nil)
			} else {
				s.endAsCompleted(run, status.ErrRunEnded)
				s.wantFailed(run, "Do ", "not published again")
			}
		}
	}
}

func TestWhichRejectionsKeepRunFromCompleting(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for run, tt := range map[string]struct {
		fields       string
		reason, want *status.Error
	}{
		"no id":                        {`"append":"a","text":"x"`, status.ErrOverloaded, status.ErrRunEnded},
		"no id, may have been retried": {`"append":"a","text":"x"`, status.ErrUnavailable, nil},
		"retry of a stored delta":      {`"append":"a","text":"x","id":"1"`, status.ErrOverloaded, nil},
		"empty":                        {`"append":"a","text":"","id":"2"`, status.ErrOverloaded, nil},
		"no delta":                     {`"text":"append","id":"2"`, status.ErrOverloaded, nil},
		"other attempt":                {`"append":"a","text":"x","id":"2","attempt":2`, status.ErrOverloaded, nil},
	} {
		s.do("", nil, `{"op":"start","run":%q,"attempt":1}`, run)
		s.append(nil, run, "a", "1", "x")
		s.lose(fmt.Sprintf(`{"run":%q,%s}`, run, tt.fields), tt.reason)
		s.endAsCompleted(run, tt.want)
	}
}

func TestResumeDoesNotHideRejectedDelta(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	for run, want := range map[string]*status.Error{"stopped": nil, "continued": status.ErrRunEnded} {
		s.do("", nil, `{"op":"start","run":%q}`, run)
		s.append(nil, run, "a", "1", "Do ")
		for i := range 10_000 {
			s.lose(delta(run, "a", fmt.Sprint("lost", i), "NOT "), status.ErrOverloaded)
		}
		if want != nil {
			s.append(nil, run, "a", "3", "delete it.")
		}
		s.do("", nil, `{"op":"end","run":%q,"state":"failed"}`, run)
		s.restart()
		s.do("", want, `{"op":"start","run":%q,"attempt":2,"resume":true}`, run)
		s.do("", nil, `{"op":"start","run":%q,"attempt":2}`, run)
		s.restart()
		s.do("", nil, `{"op":"end","run":%q,"attempt":2,"state":"completed"}`, run)
	}
}
