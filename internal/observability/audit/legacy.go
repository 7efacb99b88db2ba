package audit

import (
	"context"
	"strings"

	"github.com/nats-io/nats.go"
)

// LegacySubject is where the first release published all administrative records.
const LegacySubject = "audit.admin"

// legacyCopySubject is the subject that nats.conf imports as LegacySubject. No stream stores
// it.
const legacyCopySubject = "deprecated." + LegacySubject

// withLegacyCopies also sends each stored administrative record to LegacySubject, but only
// while it has a subscriber: the copy reaches subscribers of audit.> too, as a duplicate.
func withLegacyCopies(write writer, nc *nats.Conn, subscribed func() bool) writer {
	if subscribed == nil {
		return write
	}
	return func(ctx context.Context, subject, id string, data []byte) error {
		err := write(ctx, subject, id, data)
		if err == nil && strings.HasPrefix(subject, LegacySubject+".") && subscribed() {
			_ = nc.Publish(legacyCopySubject, data) // at most once, like any live message
		}
		return err
	}
}
