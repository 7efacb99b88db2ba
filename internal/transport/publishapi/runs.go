package publishapi

import (
	"hash/crc32"
	"strconv"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// headerRunSum holds a running checksum of a request's run statuses. It detects a reused
// Idempotency-Key, which the run cannot do because it never sees the statuses that a retry
// skips.
const headerRunSum = "Status-Progress-Sum"

var errContentMismatch = status.ErrRunIDReused.Withf("the Idempotency-Key belongs to a request with other content: use a new key for a new body")

// scopeKey makes the Idempotency-Key specific to the attempt that the body's first status names. A
// retried job often sends the same key, and its statuses must not be skipped as already stored.
// The payload's syntax must be valid.
func (p *publication) scopeKey(payload []byte) {
	if p.key != "" && !p.keyScoped && p.format != formatSingle {
		p.key += p.laterAttempt(status.RunFieldsOf(httpapi.TrimJSON(payload)))
	}
	p.keyScoped = true
}

// laterAttempt returns a suffix for a run's status that names an attempt after the first. In a run
// without attempts, the field is the publisher's own data. A failed lookup sets p.lookupErr.
func (p *publication) laterAttempt(fields status.RunFields) string {
	var attempt status.Attempt
	if raw := fields.Raw("attempt"); fields.Run == "" || raw == nil || attempt.UnmarshalJSON(raw) != nil || attempt < 2 {
		return ""
	}
	if p.hasOwnAttempt(fields.Run) {
		return ""
	}
	return "#" + strconv.Itoa(int(attempt))
}

// maxRememberedRuns bounds publication.ownAttempt, because a stream can name any number of runs.
const maxRememberedRuns = 1024

func (p *publication) hasOwnAttempt(run string) bool {
	own, known := p.ownAttempt[run]
	if known || p.api.opts.UsesAttempts == nil || p.lookupErr != nil {
		return own
	}
	if p.ownAttempt == nil || len(p.ownAttempt) >= maxRememberedRuns {
		p.ownAttempt = map[string]bool{}
	}
	uses, err := p.api.opts.UsesAttempts(p.ctx, p.conversation, run)
	p.ownAttempt[strings.Clone(run)] = !uses
	p.lookupErr = err
	return !uses
}

// markRunStatus adds the key and headerRunSum to a validated status that names a run.
func (p *publication) markRunStatus(valid *ingest.Status) {
	if valid.Run.Run == "" {
		return
	}
	valid.Key = string(p.Key.Name)
	if p.key != "" && p.format != formatSingle {
		valid.Header = natsproto.AppendField(valid.Header, headerRunSum, p.addToRunSum(valid.Run))
	}
}

func (p *publication) addToRunSum(fields status.RunFields) string {
	part, text, _ := fields.Delta() // the run service rejects invalid deltas
	text += p.laterAttempt(fields)
	p.runSum = crc32.Update(p.runSum, crc32.IEEETable, []byte(fields.Run+" "+part+" "+text+"\n"))
	return strconv.FormatUint(uint64(p.runSum), 36)
}

// runSumOf returns the headerRunSum that markRunStatus would give a skipped payload.
func (p *publication) runSumOf(payload []byte, category status.Category) string {
	if n, err := status.Normalize(payload, category, time.Now()); err == nil {
		if fields := status.RunFieldsOf(n.Data); fields.Run != "" {
			return p.addToRunSum(fields)
		}
	}
	return ""
}
