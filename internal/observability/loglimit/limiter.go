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

// kind is what makes lines alike.
type group struct {
	level slog.Level
	text  string
}

// maxKindBytes bounds the text of a kind.
const maxGroupBytes = 64

// other stands for the kinds that find no room.
const overflowGroup = "lines of other kinds"

// share is what one network has of a kind.
type networkKey struct {
	group   group
	network netip.Prefix
}

// turn is when a kind has its next line, and how many it had to leave out.
type groupState struct {
	limiter *rate.Limiter
	omitted int
}

// lines decides which lines are written.
type lineLimiter struct {
	next slog.Handler
	opts Options

	mu        sync.Mutex // guards what follows
	groups    map[group]*groupState
	networks  map[networkKey]*rate.Limiter
	lastSweep time.Time // when shares were last looked through
	omitted   uint64    // since the beginning
	timer     *time.Timer
	closed    bool
}

func newLineLimiter(next slog.Handler, opts Options) *lineLimiter {
	return &lineLimiter{next: next, opts: opts, groups: map[group]*groupState{}, networks: map[networkKey]*rate.Limiter{}}
}

// admit is true for a line that is to be written. The others are counted.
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
		l.timer = time.AfterFunc(l.opts.SummaryInterval, l.logSummary) // ends with close
	}
	return false
}

// turnLocked finds the kind's turn, in the table or in that of all others.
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

// shareLocked finds the network's share; nobody's is a fresh one.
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

// sum tells how many lines of each kind were left out.
func (l *lineLimiter) logSummary() {
	l.mu.Lock()
	l.timer = nil
	counts := map[group]int{}
	for k, t := range l.groups {
		if t.omitted > 0 {
			counts[k], t.omitted = t.omitted, 0
		}
	}
	l.mu.Unlock()
	for k, n := range counts {
		r := slog.NewRecord(time.Now(), k.level, "suppressed repeated log lines", 0)
		r.AddAttrs(slog.Int("count", n), slog.String("like", truncate(k.text, maxGroupBytes)))
		_ = l.next.Handle(context.Background(), r) // nobody is left to tell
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
