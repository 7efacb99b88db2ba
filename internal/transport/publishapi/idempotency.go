package publishapi

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// With an Idempotency-Key, each status gets a deduplication id made of the key and its ordinal.
// That is not enough for a long request: JetStream forgets ids after two minutes, and on a
// restart it forgets those of statuses removed by retention. So statuses from arrays and
// streams also carry the request's progress in a header, and a retry skips the statuses that
// the newest such header shows as stored.

// headerProgress is <key hash>.<ordinal>.<number of statuses acknowledged before it was sent>.
const headerProgress = "Status-Progress"

const (
	maxKeyBytes = 255
	// searchDepth is how many of a conversation's newest statuses a retry reads. It covers the
	// last burst and statuses from other publishers since then.
	searchDepth   = 2 * ingest.MaxBurst
	searchTimeout = 10 * time.Second
	// dedupRecoveryWindow is how long JetStream's deduplication table may lack ids after a
	// restart.
	dedupRecoveryWindow = 2 * time.Minute
)

var errKeyReused = status.ErrBadID.Withf("the Idempotency-Key belongs to a longer request: retry with the whole body, or use a new key for a new body")

// idempotencyKey returns a hash of the header and the key's name, or "" without the header.
func idempotencyKey(h http.Header, name keyring.Name) (string, *status.Error) {
	values := h["Idempotency-Key"]
	switch {
	case len(values) == 0:
		return "", nil
	case len(values) > 1 || values[0] == "" || len(values[0]) > maxKeyBytes:
		return "", status.ErrBadID.Withf("send the header Idempotency-Key once, with 1 to %d bytes", maxKeyBytes)
	}
	sum := sha256.Sum256([]byte(string(name) + "\n" + values[0]))
	return base64.RawURLEncoding.EncodeToString(sum[:15]), nil
}

// statusID returns the deduplication id of the status with the given zero-based ordinal.
func (p *publication) statusID(ordinal int) string {
	if p.key == "" {
		return ""
	}
	return p.key + "." + strconv.Itoa(ordinal)
}

// setProgressHeaders sets headerProgress on each status of the next burst.
func (p *publication) setProgressHeaders(burst []*ingest.Status) {
	if p.key == "" || p.format == formatSingle {
		return
	}
	acknowledged := "." + strconv.Itoa(p.stored)
	for i, valid := range burst {
		valid.Header = natsproto.AppendField(valid.Header, headerProgress, p.statusID(p.stored+i)+acknowledged)
	}
}

// progress records how far earlier attempts of a request got.
type progress struct {
	stored    int            // number of leading statuses that are stored
	sequences map[int]uint64 // stream sequence by ordinal, for the statuses found
	sums      map[int]string // headerRunSum by ordinal
}

// findProgress looks for statuses of earlier attempts with the same key.
func (p *publication) findProgress() (progress, *status.Error) {
	if p.key == "" {
		return progress{}, nil
	}
	ctx, cancel := context.WithTimeout(p.ctx, searchTimeout)
	defer cancel()
	found := progress{sequences: map[int]uint64{}, sums: map[int]string{}}
	prefix := p.key + "."
	anyStored := false
	visit := func(s Stored) {
		anyStored = true
		rest, sameKey := strings.CutPrefix(s.Header.Get(headerProgress), prefix)
		if !sameKey {
			return
		}
		first, second, _ := strings.Cut(rest, ".")
		ordinal, err1 := strconv.Atoi(first)
		acknowledged, err2 := strconv.Atoi(second)
		if err1 == nil && err2 == nil {
			found.sequences[ordinal] = s.Sequence
			found.stored = max(found.stored, acknowledged)
			found.sums[ordinal] = s.Header.Get(headerRunSum)
		}
	}
	// The full search is expensive and most requests are not retries, so sample first.
	err := p.api.history.Sample(ctx, p.conversation, visit)
	if err != nil {
		return progress{}, asStatusError(err)
	}
	mayBeRetry := len(found.sequences) > 0
	if !mayBeRetry && anyStored {
		mayBeRetry = time.Since(p.api.started) < dedupRecoveryWindow
	}
	if mayBeRetry {
		if err := p.api.history.Newest(ctx, p.conversation, searchDepth, visit); err != nil {
			return progress{}, asStatusError(err)
		}
	}
	for found.sequences[found.stored] != 0 {
		found.stored++
	}
	return found, nil
}

// skip counts the next status as a duplicate of the one that an earlier attempt has stored.
func (p *publication) skip(earlier progress, runSum string) *status.Error {
	if p.lookupErr != nil {
		return p.lookupErr
	}
	if stored := earlier.sums[p.stored]; stored != "" && stored != runSum {
		// Any earlier status may differ.
		p.stored = 0
		p.duplicates = 0
		p.sequence = 0
		return errContentMismatch
	}
	p.sequence = earlier.sequences[p.stored]
	p.stored++
	p.duplicates++
	return nil
}
