package e2e

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// auditRecord is one record of the streams AUDIT and AUDIT_ADMIN, as docs/reference/audit.md
// describes it.
type auditRecord struct {
	Kind    string `json:"kind"`
	Count   int    `json:"count"`
	User    string `json:"user"`
	Address string `json:"address"`
	Subject string `json:"subject"`
	Limit   string `json:"limit"`
	Reason  string `json:"reason"`
	Code    int    `json:"code"`
	DryRun  bool   `json:"dry_run"`
	Actor   string `json:"actor"`

	text string
}

// readAudit reads the streams AUDIT and AUDIT_ADMIN with the operator's key.
func readAudit(t *testing.T, s *statuswire) []auditRecord {
	t.Helper()
	js, err := jetstream.New(connectAs(t, s, "operator"), jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	return append(readAuditStream(t, js, "AUDIT", "audit."), readAuditStream(t, js, "AUDIT_ADMIN", "audit.admin.")...)
}

// readAuditStream reads one audit stream and checks that each subject is prefix plus the
// record's kind.
func readAuditStream(t *testing.T, js jetstream.JetStream, name, prefix string) []auditRecord {
	t.Helper()
	stream, err := js.Stream(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	var records []auditRecord
	state := stream.CachedInfo().State
	for seq := max(1, state.FirstSeq); seq <= state.LastSeq; seq++ {
		m, err := stream.GetMsg(t.Context(), seq)
		if err != nil {
			t.Fatalf("record %d: %v", seq, err)
		}
		r := auditRecord{text: string(m.Data)}
		if err := json.Unmarshal(m.Data, &r); err != nil {
			t.Fatalf("record %d: %v", seq, err)
		}
		if m.Subject != prefix+r.Kind {
			t.Errorf("record %d of kind %q is on %s", seq, r.Kind, m.Subject)
		}
		records = append(records, r)
	}
	return records
}

// flushedAudit stops the server to flush pending records, and reads the audit streams through a
// new server on the same data directory.
func flushedAudit(t *testing.T, s *statuswire) []auditRecord {
	t.Helper()
	if err := s.Stop(); err != nil {
		t.Errorf("the end: %v", err)
	}
	return readAudit(t, startStatuswireIn(t, s.DataDir))
}

// ledger lists the events that a test has caused, for comparison with the audit log.
type ledger struct {
	want    map[auditKey]int
	secrets []string
}

// auditKey identifies equal events by source and content.
type auditKey struct {
	source, kind, limit, subject string
	dry                          bool
}

func (k auditKey) String() string {
	dry := ""
	if k.dry {
		dry = " (dry run)"
	}
	return fmt.Sprintf("%s: %s %s %.80s%s", k.source, k.kind, k.limit, k.subject, dry)
}

// maxSubject is the length of the subject prefix that is compared, because records truncate
// long subjects.
const maxSubject = 400

func auditKeyOf(r auditRecord) auditKey {
	return auditKey{cmp.Or(r.User, r.Address), r.Kind, r.Limit, r.Subject[:min(len(r.Subject), maxSubject)], r.DryRun}
}

func newLedger() *ledger { return &ledger{want: map[auditKey]int{}} }

// expect adds an expected event.
func (l *ledger) expect(r auditRecord) { l.want[auditKeyOf(r)] += max(1, r.Count) }

// ledgerFile returns a path for the Node.js tests to log their expected events; see
// test/node/ledger.mjs.
func ledgerFile(t *testing.T) string { return filepath.Join(t.TempDir(), "ledger") }

// read loads the expected events that the Node.js tests have logged.
func (l *ledger) read(t *testing.T, file string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		var entry struct {
			auditRecord
			Secret string `json:"secret"`
		}
		if err := json.Unmarshal(line, &entry); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		if entry.Secret != "" {
			l.secrets = append(l.secrets, entry.Secret)
			continue
		}
		l.expect(entry.auditRecord)
	}
}

// check verifies that the audit log has exactly the expected events for every user and address
// in the ledger. Aggregated records count by their Count.
func (l *ledger) check(t *testing.T, records []auditRecord) {
	t.Helper()
	known := map[string]bool{}
	for k := range l.want {
		known[k.source] = true
	}
	got := map[auditKey]int{}
	for _, r := range records {
		k := auditKeyOf(r)
		if !known[k.source] || r.Actor != "" && r.Kind != "kicked" {
			continue // other sources, and operator actions on these users
		}
		if subjects := strings.Fields(r.Subject); r.Kind == "revoked" && len(subjects) == r.Count {
			for _, k.subject = range subjects { // one record lists all subjects lost in a conversation
				got[k]++
			}
		} else {
			got[k] += r.Count
		}
		if r.Address != "127.0.0.1" && !strings.HasPrefix(r.Address, "192.0.2.") {
			t.Errorf("missing or wrong address: %s", r.text)
		}
		if r.Reason == "" && r.Kind != "refused" && !r.DryRun { // an unsupported subject has no reason
			t.Errorf("no reason: %s", r.text)
		}
	}
	all := maps.Clone(l.want)
	maps.Copy(all, got)
	events := 0
	for _, k := range slices.SortedFunc(maps.Keys(all), func(a, b auditKey) int { return cmp.Compare(a.String(), b.String()) }) {
		if got[k] != l.want[k] {
			t.Errorf("%v: the audit has %d, want %d", k, got[k], l.want[k])
		}
		events += got[k]
	}
	t.Logf("%d events of %d users and addresses in the audit, %d records in all", events, len(known), len(records))
}

// wantNoSecretIn checks that text contains no part of a token, a seed or the token secret.
func (l *ledger) wantNoSecretIn(t *testing.T, s *statuswire, where, text string) {
	t.Helper()
	secrets := slices.Clone(l.secrets)
	for _, pattern := range []string{"*.nk", "*.secret"} {
		files, err := filepath.Glob(filepath.Join(s.DataDir, "keys", pattern))
		if err != nil || len(files) == 0 {
			t.Fatalf("no keys like %s: %v", pattern, err)
		}
		for _, file := range files {
			key, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			secrets = append(secrets, strings.TrimSpace(string(key)))
		}
	}
	for _, secret := range secrets {
		for piece := range strings.SplitSeq(secret, ".") {
			if len(piece) > 16 && strings.Contains(text, piece[:16]) {
				t.Errorf("%s has a piece of a secret: %.6s…", where, piece)
			}
		}
	}
}

// wantNoSecrets checks the audit records, the log and the metrics for secrets.
func (l *ledger) wantNoSecrets(t *testing.T, s *statuswire, metrics string, records []auditRecord) {
	t.Helper()
	if len(l.secrets) == 0 {
		t.Error("the ledger has no secrets to look for")
	}
	for _, r := range records {
		l.wantNoSecretIn(t, s, "a record", r.text)
	}
	l.wantNoSecretIn(t, s, "the log", s.Log())
	l.wantNoSecretIn(t, s, "/metrics", metrics)
}

// metricsText returns the body of /metrics.
func metricsText(t testing.TB, s *statuswire) string {
	t.Helper()
	res, err := http.Get(s.Metrics)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		t.Fatalf("/metrics: %s, %v", res.Status, err)
	}
	return string(text)
}

// parseMetrics maps each sample's name, including its labels, to its value.
func parseMetrics(t testing.TB, text string) map[string]float64 {
	t.Helper()
	all := map[string]float64{}
	for lines := bufio.NewScanner(strings.NewReader(text)); lines.Scan(); {
		line := lines.Text()
		i := strings.LastIndexByte(line, ' ')
		if strings.HasPrefix(line, "#") || i < 0 {
			continue
		}
		v, err := strconv.ParseFloat(line[i+1:], 64)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		all[line[:i]] = v
	}
	return all
}
