package loglimit

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// group identifies lines that share a rate limit.
type group struct {
	level slog.Level
	text  string
}

// maxGroupBytes is the length of the message prefix that identifies a group.
const maxGroupBytes = 64

// overflowGroup is the group for all messages beyond Options.MaxGroups.
const overflowGroup = "lines of other kinds"

// networkKey identifies one network's rate limit within a group.
type networkKey struct {
	group   group
	network netip.Prefix
}

// groupState is a group's rate limiter and its count of suppressed lines.
type groupState struct {
	limiter *rate.Limiter
	omitted int
}

// lineLimiter decides which lines are written.
type lineLimiter struct {
	next slog.Handler
	opts Options

	mu        sync.Mutex // guards the fields below
	groups    map[group]*groupState
	networks  map[networkKey]*rate.Limiter
	lastSweep time.Time // when idle network limiters were last removed
	omitted   uint64    // total since New
	timer     *time.Timer
	closed    bool
}

func newLineLimiter(next slog.Handler, opts Options) *lineLimiter {
	return &lineLimiter{next: next, opts: opts, groups: map[group]*groupState{}, networks: map[networkKey]*rate.Limiter{}}
}

// allow reports whether a line may be written, and counts it otherwise.
func (l *lineLimiter) allow(k group, from netip.Addr) bool {
	if len(k.text) > maxGroupBytes {
		k.text = k.text[:maxGroupBytes]
	}
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	t, k := l.groupLocked(now, k)
	if l.networkLimiterLocked(now, k, from).AllowN(now, 1) && t.limiter.AllowN(now, 1) {
		return true
	}
	t.omitted++
	l.omitted++
	if l.timer == nil && !l.closed {
		l.timer = time.AfterFunc(l.opts.SummaryInterval, l.logSummary) // stopped by close
	}
	return false
}

// groupLocked returns the state of group k, or that of overflowGroup if the table is full.
func (l *lineLimiter) groupLocked(now time.Time, k group) (*groupState, group) {
	if t := l.groups[k]; t != nil {
		return t, k
	}
	if len(l.groups) >= l.opts.MaxGroups {
		maps.DeleteFunc(l.groups, func(_ group, t *groupState) bool { return t.omitted == 0 && isFull(t.limiter, now) })
	}
	if len(l.groups) >= l.opts.MaxGroups {
		k.text = overflowGroup
		if t := l.groups[k]; t != nil {
			return t, k
		}
	}
	t := &groupState{limiter: rate.NewLimiter(rate.Limit(l.opts.PerSecond), l.opts.Burst)}
	l.groups[k] = t
	return t, k
}

// networkLimiterLocked returns the limiter for the address's network. An unknown address gets a
// new limiter, so only the group limit applies.
func (l *lineLimiter) networkLimiterLocked(now time.Time, k group, from netip.Addr) *rate.Limiter {
	fresh := rate.NewLimiter(rate.Limit(l.opts.NetworkPerSecond), l.opts.NetworkBurst)
	if !from.IsValid() {
		return fresh
	}
	s := networkKey{k, l.opts.Network(from)}
	if existing := l.networks[s]; existing != nil {
		return existing
	}
	if len(l.networks) >= l.opts.MaxNetworks && now.Sub(l.lastSweep) >= time.Second {
		l.lastSweep = now
		maps.DeleteFunc(l.networks, func(_ networkKey, r *rate.Limiter) bool { return isFull(r, now) })
	}
	if len(l.networks) < l.opts.MaxNetworks {
		l.networks[s] = fresh
	}
	return fresh
}

func isFull(r *rate.Limiter, now time.Time) bool { return r.TokensAt(now) >= float64(r.Burst()) }

// logSummary logs the number of suppressed lines in each group.
func (l *lineLimiter) logSummary() {
	l.mu.Lock()
	l.timer = nil
	counts := map[group]int{}
	for k, t := range l.groups {
		if t.omitted > 0 {
			counts[k] = t.omitted
			t.omitted = 0
		}
	}
	l.mu.Unlock()
	for k, n := range counts {
		r := slog.NewRecord(time.Now(), k.level, "suppressed repeated log lines", 0)
		r.AddAttrs(slog.Int("count", n), slog.String("like", truncate(k.text, maxGroupBytes)))
		_ = l.next.Handle(context.Background(), r) // there is nowhere to report a failure
	}
}

func (l *lineLimiter) close() {
	l.mu.Lock()
	l.closed = true
	if l.timer != nil {
		l.timer.Stop()
	}
	l.mu.Unlock()
	l.logSummary()
}

func (l *lineLimiter) total() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.omitted
}
