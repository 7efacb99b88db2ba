package checkpoint

import (
	"slices"
	"strings"
	"time"
)

// A page has left its socket if it closed it on purpose. It may return, from the back/forward
// cache or with connect(), but most never do. Left sockets therefore neither displace the lost
// ones nor keep their pages from being recognized.

const (
	// leftSuffix ends the client string of a left socket.
	leftSuffix = " left"
	// backWindow is how long a page is expected to stay in the back/forward cache.
	backWindow = 30 * time.Minute
	// maxLostHeartbeats is how many refs an idle client uses up on a dead connection.
	maxLostHeartbeats = 2
	// maxFreshRef is the highest first ref that is expected of a freshly loaded page. Each channel
	// that exists before the first join uses up two refs, and each socket callback one.
	maxFreshRef = 64
)

// Leave is like Close, for a socket that the page closed on purpose.
func (k *Socket) Leave(lastRef uint64, channels Channels) {
	k.store.mu.Lock()
	k.client += leftSuffix
	k.store.mu.Unlock()
	k.Close(lastRef, channels)
}

func (st *socketState) isLeft() bool { return strings.HasSuffix(st.client, leftSuffix) }

func (st *socketState) hasClient(client string) bool {
	return strings.TrimSuffix(st.client, leftSuffix) == client
}

// predecessors returns the fitting sockets that a new one continues. mayBeFresh is true if a
// freshly loaded page is as likely.
func predecessors(fitting []*socketEntry, firstRef uint64) (chosen []*socketEntry, mayBeFresh bool) {
	isExact := func(e *socketEntry) bool { return e.lastRef+1 == firstRef }
	left := filterSockets(fitting, (*socketEntry).isLeft)
	lost := filterSockets(fitting, func(e *socketEntry) bool { return !e.isLeft() })
	if len(lost) > 0 {
		lost = likeliest(lost, firstRef)
	}
	expected := filterSockets(lost, func(e *socketEntry) bool {
		isClose := firstRef-e.lastRef-1 <= maxLostHeartbeats
		return isExact(e) || (!e.spent && (isClose || e.justEnded()))
	})
	switch {
	case slices.ContainsFunc(filterSockets(lost, isExact), (*socketEntry).justEnded):
		return lost, false
	case slices.ContainsFunc(left, isExact):
		return append(preferRecent(filterSockets(left, isExact)), expected...), false
	case len(expected) > 0 || len(left) == 0:
		return lost, false
	}
	return append(preferRecent(left), lost...), len(lost) == 0 && firstRef <= maxFreshRef
}

// preferRecent returns the sockets whose pages may be in the back/forward cache, or else all. The
// newest alone would not do: Back returns to the page before the one that has just left.
func preferRecent(left []*socketEntry) []*socketEntry {
	recent := filterSockets(left, func(e *socketEntry) bool { return time.Since(e.closedAt) <= backWindow })
	if len(recent) == 0 {
		return left
	}
	return recent
}
