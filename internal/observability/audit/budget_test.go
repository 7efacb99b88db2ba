package audit_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/status"
)

// maxBytesWritten returns the most bytes that clients can cause to be written to AUDIT within
// d. If overflows is true, it includes one overflow record per table and MaxWindow.
func maxBytesWritten(o audit.Options, d time.Duration, overflows bool) (bytes float64) {
	for _, b := range []audit.Budget{o.Anonymous, o.Users} {
		bytes += float64(b.Burst) + b.PerSecond*d.Seconds()
		if overflows {
			bytes += float64(audit.OverflowRecordCost()) * d.Seconds() / o.MaxWindow.Seconds()
		}
	}
	return bytes
}

// Verifies the calculation in docs/reference/audit.md.
func TestBudgetsPreserveNinetyDaysOfRecords(t *testing.T) {
	t.Parallel()
	o := audit.DefaultOptions()
	all, hour := maxBytesWritten(o, engine.AuditMaxAge, true), maxBytesWritten(o, time.Hour, true)
	t.Logf("at most %.1f MB in 90 days, of %.1f MB; %.1f MB in an hour, which is %.1f %%",
		all/1e6, engine.AuditMaxBytes/1e6, hour/1e6, 100*hour/engine.AuditMaxBytes)
	if all > engine.AuditMaxBytes {
		t.Errorf("worst case for %v is %.0f bytes, more than the stream holds", engine.AuditMaxAge, all)
	}
	if hour > engine.AuditMaxBytes/40 {
		t.Errorf("worst case for one hour is %.0f bytes", hour)
	}
}

// TestReferenceMatchesDefaultLimits checks the numbers in docs/reference/audit.md.
func TestReferenceMatchesDefaultLimits(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/reference/audit.md")
	if err != nil {
		t.Fatal(err)
	}
	o := audit.DefaultOptions()
	for _, want := range []string{
		fmt.Sprintf("| %d records | one per minute |", o.Quota.Records),
		fmt.Sprintf("| All users | %d MiB | %.0f B/s |", o.Users.Burst>>20, o.Users.PerSecond),
		fmt.Sprintf("| All unauthenticated clients | %d MiB | %.0f B/s |", o.Anonymous.Burst>>20, o.Anonymous.PerSecond),
		fmt.Sprintf("%d MiB + %d MiB + %.0f B × 7,776,000 = %.0f MB", o.Users.Burst>>20, o.Anonymous.Burst>>20,
			o.Users.PerSecond+o.Anonymous.PerSecond, maxBytesWritten(o, engine.AuditMaxAge, false)/1e6),
		fmt.Sprintf("%.0f MB with overflow records, below the 1,074 MB", maxBytesWritten(o, engine.AuditMaxAge, true)/1e6),
		fmt.Sprintf("One hour adds at most %.0f MB, %.0f%% of the stream", maxBytesWritten(o, time.Hour, true)/1e6, 100*maxBytesWritten(o, time.Hour, true)/engine.AuditMaxBytes),
		fmt.Sprintf("At most %d,%03d records are open for users, and as many for unauthenticated clients", o.MaxOpen/1000, o.MaxOpen%1000),
		fmt.Sprintf("up to %d MiB of actions queue in memory", o.MaxActionBytes>>20),
		fmt.Sprintf("Shutdown waits up to %.0f s", o.FlushTimeout.Seconds()),
		fmt.Sprintf("%d means %d or more", audit.MaxAddresses, audit.MaxAddresses),
		fmt.Sprintf("%d bytes for `subject` and `reason` and %d for other fields", audit.MaxTextBytes, audit.MaxNameBytes),
		"`AUDIT` keeps records for 90 days and `AUDIT_ADMIN` for a year, each up to 1 GiB",
	} {
		if !strings.Contains(string(page), want) {
			t.Errorf("audit.md does not contain %q", want)
		}
	}
	if o.Quota.Every != time.Minute || o.MaxWindow != time.Minute || o.Window != time.Second || engine.AuditMaxAge != 7_776_000*time.Second {
		t.Errorf("audit.md documents one second and one minute, but the defaults are %+v", o)
	}
}

// The size charged to the budget is at least the size that the stream reports.
func TestCostEstimateCoversStoredSize(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	const node = "a-node"
	r := s.recorder(t, audit.Options{Node: node})
	long := strings.Repeat(`"x\`, 300)
	estimated, records := 0, 0
	at := time.Date(2024, 1, 19, 12, 0, 0, 123456789, time.UTC)
	for i := range 40 {
		e := audit.Event{Time: at, Kind: audit.Kinds()[i%5], Address: addressInNetwork(i)}
		if i%2 == 0 {
			e.Reason, e.Subject, e.Origin, e.Conversation, e.Limit = long, long, long, "c1", "subscription_changes"
		}
		if i%3 == 0 {
			e.User, e.Code, e.Session, e.DryRun, e.Actor = status.UserID(fmt.Sprint("user", i)), 1008, 1<<40, true, "operator"
		}
		estimated += audit.Cost(e, node)
		records++
		r.Record(e)
		if i%4 == 0 { // an aggregated duplicate, which is not charged
			e.Address = strings.Replace(e.Address, "::1", "::dead:beef", 1)
			e.Time, e.Count = at.Add(987654321), 123456789
			r.Record(e)
		}
	}
	if err := r.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	state := s.wantRecordsIn(t, engine.StreamAudit, records)
	t.Logf("%d records use %d bytes, estimated %d", records, state.Bytes, estimated)
	if state.Bytes > uint64(estimated) {
		t.Errorf("%d records use %d bytes, more than the estimated %d", records, state.Bytes, estimated)
	}
}
