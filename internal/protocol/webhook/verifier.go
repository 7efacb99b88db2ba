package webhook

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Window is how far the time of a message may be from ours, in both directions.
const Window = 5 * time.Minute

// Why a message is not believed. All wrap ErrForged: its sender is told no more, the
// operator is.
var (
	ErrForged    = errors.New("webhook verification failed")
	ErrNotSigned = fmt.Errorf("%w: a signature header is missing or malformed", ErrForged)
	ErrTimestamp = fmt.Errorf("%w: the timestamp is too old, or the clocks differ", ErrForged)
	ErrSignature = fmt.Errorf("%w: the signature matches no configured secret", ErrForged)
	ErrReplayed  = fmt.Errorf("%w: the message was already received", ErrForged)
)

// maxRemembered bounds the messages that an Inbox remembers. Only who has a secret can
// have it remember any.
const maxSeenMessages = 1 << 16

// Inbox believes each signed message once. The zero value is ready. Safe for concurrent
// use.
type Verifier struct {
	mu sync.Mutex // guards what follows
	// seen are the messages of each second, by what was signed: the same message with
	// the signature of another secret is the same.
	seen  map[int64]map[[sha256.Size]byte]struct{}
	count int
	// since is the first second of which all messages are remembered. It is later than
	// Window says only when there were too many.
	coveredSince int64
}

// Take is nil when the message is signed with one of the secrets, within Window of now,
// and was not taken before. The error wraps ErrForged.
func (v *Verifier) Verify(now time.Time, secrets Secrets, h http.Header, body []byte) error {
	id, timestamp := h.Get(HeaderID), h.Get(HeaderTime)
	second, err := strconv.ParseInt(timestamp, 10, 64)
	if err != nil || id == "" || strings.Contains(id, ".") || h.Get(HeaderSignature) == "" {
		return ErrNotSigned
	}
	if age := now.Sub(time.Unix(second, 0)); age > Window || age < -Window {
		return ErrTimestamp
	}
	if !secrets.verify(h.Get(HeaderSignature), id, timestamp, body) {
		return ErrSignature
	}
	return v.recordMessage(now, second, sha256.Sum256([]byte(id+"."+timestamp+"."+string(body))))
}

// once remembers the message until its time is over.
func (v *Verifier) recordMessage(now time.Time, second int64, message [sha256.Size]byte) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.evictBefore(now.Add(-Window).Unix())
	if second < v.coveredSince {
		return ErrTimestamp
	}
	if _, exists := v.seen[second][message]; exists {
		return ErrReplayed
	}
	if v.count >= maxSeenMessages {
		oldest := second
		for s := range v.seen {
			oldest = min(oldest, s)
		}
		v.evictBefore(oldest + 1)
	}
	if v.seen == nil {
		v.seen = map[int64]map[[sha256.Size]byte]struct{}{}
	}
	if v.seen[second] == nil {
		v.seen[second] = map[[sha256.Size]byte]struct{}{}
	}
	v.seen[second][message] = struct{}{}
	v.count++
	return nil
}

// forgetBefore drops the messages of before the second, of which none is taken any more.
// Called with in.mu held.
func (v *Verifier) evictBefore(second int64) {
	if second <= v.coveredSince {
		return
	}
	v.coveredSince = second
	for s, messages := range v.seen {
		if s < second {
			v.count -= len(messages)
			delete(v.seen, s)
		}
	}
}
