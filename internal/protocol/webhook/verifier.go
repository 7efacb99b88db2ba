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

// Window is the maximum difference between a message's timestamp and the local clock, in either
// direction.
const Window = 5 * time.Minute

// Verification errors. All wrap ErrForged, which is all that the sender should see; the details
// are for the operator.
var (
	ErrForged    = errors.New("webhook verification failed")
	ErrNotSigned = fmt.Errorf("%w: a signature header is missing or malformed", ErrForged)
	ErrTimestamp = fmt.Errorf("%w: the timestamp is too old, or the clocks differ", ErrForged)
	ErrSignature = fmt.Errorf("%w: the signature matches no configured secret", ErrForged)
	ErrReplayed  = fmt.Errorf("%w: the message was already received", ErrForged)
)

// maxSeenMessages limits the messages that a Verifier records for replay detection. Only
// correctly signed messages are recorded.
const maxSeenMessages = 1 << 16

// Verifier accepts each correctly signed message once. The zero value is ready to use. It is
// safe for concurrent use.
type Verifier struct {
	mu sync.Mutex // guards the fields below
	// seen holds the hashes of the signed content, by timestamp. The signature is not hashed,
	// so a replay signed with another secret is detected too.
	seen  map[int64]map[[sha256.Size]byte]struct{}
	count int
	// coveredSince is the first second for which seen is complete. It is later than the start
	// of Window only after maxSeenMessages was reached.
	coveredSince int64
}

// Verify returns nil if the message is signed with one of the secrets, has a timestamp within
// Window of now, and was not accepted before. The error wraps ErrForged.
func (v *Verifier) Verify(now time.Time, secrets Secrets, h http.Header, body []byte) error {
	id := h.Get(HeaderID)
	timestamp := h.Get(HeaderTime)
	second, err := strconv.ParseInt(timestamp, 10, 64)
	if err != nil || id == "" || strings.Contains(id, ".") || h.Get(HeaderSignature) == "" {
		return ErrNotSigned
	}
	if age := now.Sub(time.Unix(second, 0)); age > Window || age < -Window {
		return ErrTimestamp
	}
	// A signature covers the timestamp only in its plain notation.
	if timestamp != strconv.FormatInt(second, 10) || !secrets.verify(h.Get(HeaderSignature), id, time.Unix(second, 0), body) {
		return ErrSignature
	}
	return v.recordMessage(now, second, sha256.Sum256([]byte(id+"."+timestamp+"."+string(body))))
}

// recordMessage records the message until its timestamp leaves the window. It returns an error
// if the message may be a replay.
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

// evictBefore drops the messages older than second, and rejects such timestamps from now on.
// v.mu must be held.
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
