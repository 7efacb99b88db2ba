package state_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// history is what clients have been told about one run. Restores do not undo it.
type history struct {
	*machine
	random    *rand.Rand
	numbered  bool // workers choose their attempts, instead of "next"
	backups   []state.Record
	attempts  map[status.Attempt]bool
	seen      []status.Run // replies with the question "q"
	committed bool         // a worker was told that it has passed the point of no return
	hasLost   bool         // writes were lost since the latest attempt began
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func (h *history) run() state.Record { return h.records["r"] }

func (h *history) require(ok bool, meaning string) {
	h.t.Helper()
	if !ok {
		h.t.Fatalf("%s: not true of %s", meaning, encode(h.t, h.run()))
	}
}

func (h *history) send(user status.UserID, req status.RunRequest) (status.Run, bool) {
	req.Run = "r"
	before := h.run()
	reply, err := h.Do(user, []byte(encode(h.t, req)))
	after := h.run()
	if after.Rev != before.Rev {
		h.require(err == nil && after.Rev > before.Rev, "only a success changes the run, and raises its rev")
		h.require(before.State != status.RunCompleted && before.State != status.RunCancelled, "completed and cancelled are final")
		h.require(user == "" || before.Controllers == nil || slices.Contains(before.Controllers, user), "only a controller decides")
		h.require(user != "" || req.Op == runop.Start || max(req.Attempt, 1) == before.CurrentAttempt(), "only the current attempt writes")
		h.require(after.CancelRequested || !before.CancelRequested, "a cancel is never undone")
		byServer := after.State == status.RunCancelled && req.Op != runop.End
		h.require(!byServer || !h.committed, "the server never calls committed work cancelled")
		h.require(!after.Queued || !after.CancelRequested, "a cancel takes effect if nobody is working")
	}
	h.require(err != nil || reply.Rev == after.Rev && reply.State == after.State && reply.Attempt == after.CurrentAttempt(), "a reply carries the record that the request produced")
	return reply, err == nil
}

func (h *history) start() {
	before := h.run()
	req := status.RunRequest{
		Op: runop.Start, Attempt: status.NextAttempt, Timeout: "1s", Resume: h.random.IntN(2) == 0,
		Worker: pick(h.random, "", "a", "b"), Controllers: pick(h.random, nil, nil, []status.UserID{"alice"}),
	}
	if h.numbered {
		req.Attempt = before.CurrentAttempt() + pick[status.Attempt](h.random, 0, 1)
	}
	reply, ok := h.send("", req)
	switch {
	case !ok:
	case reply.State.Ended():
		h.require(reply.State == status.RunCompleted || reply.State == status.RunCancelled || reply.CancelRequested, "a job is skipped only if it was completed or cancelled")
	case reply.Queued:
		h.require(false, "a run that a worker holds is not queued")
	case before.State.Ended() || reply.Attempt != before.CurrentAttempt():
		h.require(h.numbered || !h.attempts[reply.Attempt] || !before.QueuedAt.IsZero() && !before.Released, "an attempt number is never used twice")
		h.require(!h.hasLost || !req.Resume && len(reply.Questions) == 0, "nothing continues after lost writes")
		h.attempts[reply.Attempt], h.hasLost = true, false
	}
}

// answer answers a question that a user has seen at any time.
func (h *history) answer() {
	seen := pick(h.random, h.seen...)
	req := status.RunRequest{Op: runop.Answer, Question: "q", Value: []byte(`"yes"`), Attempt: pick(h.random, 0, seen.Attempt)}
	if h.numbered { // they repeat numbers after a restore
		req.AskedAt = seen.Questions["q"].AskedAt
	}
	if reply, ok := h.send(pick[status.UserID](h.random, "alice", "bob"), req); ok && h.run().State == status.RunRunning {
		h.require(reply.Questions["q"].Text == seen.Questions["q"].Text, "an answer counts only for the question that the user saw")
	}
}

// loseWrites goes back to an earlier record, and then does what recovery does.
func (h *history) loseWrites() {
	h.facts.Now = h.facts.Now.Add(time.Second)
	rec := pick(h.random, h.backups...)
	if h.random.IntN(2) == 0 {
		rec, _ = rec.FromBackup(0, false, h.facts.Now)
	} else {
		h.facts.PowerCut = h.facts.Now
	}
	if reason := rec.LostWrites(h.facts.PowerCut); reason != "" && !rec.State.Ended() {
		rec = rec.Interrupt(reason, h.facts.Now)
	}
	h.store(rec)
	h.hasLost = true
	h.require(rec.State.Ended(), "a run that may be incomplete cannot complete")
}

func (h *history) step() {
	attempt := h.run().CurrentAttempt() - pick[status.Attempt](h.random, 0, 0, 0, 1)
	switch n := h.random.IntN(44); {
	case n < 12:
		h.start()
	case n < 20:
		if reply, ok := h.send("", status.RunRequest{Op: runop.Ask, Attempt: attempt, Question: "q", Text: pick(h.random, "40?", "4000?"), Timeout: "5s"}); ok {
			h.seen = append(h.seen, reply)
		}
	case n < 28 && h.seen != nil:
		h.answer()
	case n < 31:
		before := h.run()
		after := h.TimeOut("r").State
		h.require(before.State != status.RunRunning || after == status.RunTimedOut || before.CancelRequested && after.Ended(), "a silent run does not stay running")
		h.require(before.State != status.RunWaiting || after == status.RunRunning, "waiting is not silence")
		h.require(before.State == after || after != status.RunCancelled || !h.committed, "the server never calls committed work cancelled")
	case n < 34:
		h.send("", status.RunRequest{Op: runop.End, Attempt: attempt, State: pick(h.random, status.RunFailed, status.RunFailed, status.RunCompleted, status.RunCancelled)})
	case n < 35:
		h.send(pick[status.UserID](h.random, "alice", "bob"), status.RunRequest{Op: runop.Cancel})
	case n < 37 && h.backups != nil:
		h.loseWrites()
	case n == 40 || n == 41:
		h.send("", status.RunRequest{Op: runop.Release, Attempt: attempt})
	case n == 42:
		before := h.run()
		_, ok := h.send("", status.RunRequest{Op: runop.Update, Attempt: attempt, Cancelable: new(false)})
		h.require(!ok || !before.CancelRequested, "a cancel refuses the point of no return")
		h.committed = h.committed || ok
	case n == 43:
		h.send("", status.RunRequest{Op: runop.Withdraw, Attempt: attempt, Question: "q"})
	default:
		h.backups = append(h.backups, h.run())
	}
	answer := status.RunRequest{Op: runop.Answer, Question: "q", Value: []byte("1"), User: "alice", Attempt: h.run().CurrentAttempt()}
	out, _ := state.Decide(h.run(), state.Request{RunRequest: answer, Role: state.RoleUser}, h.facts)
	h.require(out.Changed == (h.run().State == status.RunWaiting), "waiting means that an answer can have an effect")
}

func TestStatesKeepTheirMeanings(t *testing.T) {
	t.Parallel()
	for seed := range testkit.Seeds(400) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := &history{machine: newMachine(t), random: rand.New(rand.NewPCG(seed, 0)), numbered: seed%2 == 0, attempts: map[status.Attempt]bool{1: true}}
			h.send("", status.RunRequest{Op: runop.Start, Timeout: "1s", QueueTimeout: "2s", Queued: seed%3 == 0})
			for range 60 {
				h.step()
			}
		})
	}
}

func TestOnlyTheWorkersSilenceTimesOut(t *testing.T) {
	t.Parallel()
	const timeout, grace = 2 * time.Second, 4 * time.Second
	rec := &state.Record{Run: status.Run{State: status.RunRunning, Timeout: timeout.String()}}
	for seed := range testkit.Seeds(200) {
		var clock state.Clock
		var timer state.Timer
		var silence time.Duration // while the server was listening
		timer.SetTimeout(rec)
		random, now := rand.New(rand.NewPCG(seed, 0)), time.Unix(1e9, 0)
		for due := false; !due; {
			n := random.IntN(60)
			stalled, disrupted, heard := n == 0, n == 1, n == 2
			now, silence = now.Add(state.TickInterval), silence+state.TickInterval
			if stalled {
				now = now.Add(time.Minute)
			}
			clock.Advance(now, disrupted, time.Time{})
			if heard {
				clock.Restart(&timer, now)
			}
			if stalled || disrupted || heard {
				silence = 0
			}
			e, _ := clock.Due(rec, timer, state.Family{})
			if due = e != nil; due && silence < timeout || silence > timeout+grace {
				t.Fatalf("seed %d: due is %t after a silence of %v", seed, due, silence)
			}
		}
	}
}
