package publishapi

import (
	"hash/crc32"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// headerRunSum is a checksum of the run statuses of a request, up to this one. A run never sees
// the statuses that a retry skips, so this is how a reused Idempotency-Key is noticed.
const headerRunSum = "Status-Progress-Sum"

var errContentMismatch = status.ErrRunIDReused.Withf("the Idempotency-Key belongs to a request with other content: use a new key for a new body")

// markRun adds the headers of a checked status that names a run.
func (p *publication) setRunHeaders(m *nats.Msg) {
	fields := status.RunFieldsOf(m.Data)
	if fields.Run == "" {
		return
	}
	if m.Header == nil {
		m.Header = nats.Header{}
	}
	m.Header.Set(ingest.HeaderKey, string(p.identity.Key.Name))
	if p.key != "" && p.format != formatSingle {
		m.Header.Set(headerRunSum, p.addToRunSum(fields))
	}
}

func (p *publication) addToRunSum(fields status.RunFields) string {
	part, text, _ := fields.Delta() // the run rejects an invalid one
	p.runSum = crc32.Update(p.runSum, crc32.IEEETable, []byte(fields.Run+" "+part+" "+text+"\n"))
	return strconv.FormatUint(uint64(p.runSum), 36)
}

// runSumOf returns the headerRunSum that markRun would give a skipped payload.
func (p *publication) runSumOf(payload []byte, category status.Category) string {
	if n, err := status.Normalize(payload, category, time.Now()); err == nil {
		if fields := status.RunFieldsOf(n.Data); fields.Run != "" {
			return p.addToRunSum(fields)
		}
	}
	return ""
}
