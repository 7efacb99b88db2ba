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
	ErrTime      = fmt.Errorf("%w: the timestamp is too old, or the clocks differ", ErrForged)
	ErrSignature = fmt.Errorf("%w: the signature matches no configured secret", ErrForged)
	ErrReplayed  = fmt.Errorf("%w: the message was already received", ErrForged)
)

// maxRemembered bounds the messages that an Inbox remembers. Only who has a secret can
// have it remember any.
const maxRemembered = 1 << 16

// Inbox believes each signed message once. The zero value is ready. Safe for concurrent
// use.
type Inbox struct {
	mu sync.Mutex // guards what follows
	// seen are the messages of each second, by what was signed: the same message with
	// the signature of another secret is the same.
	seen  map[int64]map[[sha256.Size]byte]struct{}
	count int
	// since is the first second of which all messages are remembered. It is later than
	// Window says only when there were too many.
	since int64
}

// Take is nil when the message is signed with one of the secrets, within Window of now,
// and was not taken before. The error wraps ErrForged.
func (in *Inbox) Take(now time.Time, secrets Secrets, h http.Header, body []byte) error {
	id, stamp := h.Get(HeaderID), h.Get(HeaderTime)
	second, err := strconv.ParseInt(stamp, 10, 64)
	if err != nil || id == "" || strings.Contains(id, ".") || h.Get(HeaderSignature) == "" {
		return ErrNotSigned
	}
	if age := now.Sub(time.Unix(second, 0)); age > Window || age < -Window {
		return ErrTime
	}
	if !secrets.signed(h.Get(HeaderSignature), id, stamp, body) {
		return ErrSignature
	}
	return in.once(now, second, sha256.Sum256([]byte(id+"."+stamp+"."+string(body))))
}

// once remembers the message until its time is over.
func (in *Inbox) once(now time.Time, second int64, message [sha256.Size]byte) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.forgetBefore(now.Add(-Window).Unix())
	if second < in.since {
		return ErrTime
	}
	if _, there := in.seen[second][message]; there {
		return ErrReplayed
	}
	if in.count >= maxRemembered {
		oldest := second
		for s := range in.seen {
			oldest = min(oldest, s)
		}
		in.forgetBefore(oldest + 1)
	}
	if in.seen == nil {
		in.seen = map[int64]map[[sha256.Size]byte]struct{}{}
	}
	if in.seen[second] == nil {
		in.seen[second] = map[[sha256.Size]byte]struct{}{}
	}
	in.seen[second][message] = struct{}{}
	in.count++
	return nil
}

// forgetBefore drops the messages of before the second, of which none is taken any more.
// Called with in.mu held.
func (in *Inbox) forgetBefore(second int64) {
	if second <= in.since {
		return
	}
	in.since = second
	for s, messages := range in.seen {
		if s < second {
			in.count -= len(messages)
			delete(in.seen, s)
		}
	}
}
