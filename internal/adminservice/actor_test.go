//go:build integration

package adminservice_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/adminservice"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The built-in operator key can act only under its own name, regardless of the subject or
// headers it sends.
func TestActorCannotBeSpoofed(t *testing.T) {
	t.Parallel()
	recorded := &auditRecorder{}
	h := start(t, adminservice.Options{Audit: recorded})
	for _, subject := range []string{
		"admin.conversation.create.bob", "admin.conversation.create.*", "admin.conversation.create.bob.operator", "admin.conversation.>",
		"admin.why.bob", "admin.why.bob.operator", "admin.session.kick.system",
	} {
		m, err := h.nc.Request(subject, []byte(`{"id":"c1","owner":"alice"}`), 200*time.Millisecond)
		if !errors.Is(err, nats.ErrTimeout) && !errors.Is(err, nats.ErrNoResponders) {
			t.Errorf("%s: answered %v, %v", subject, m, err)
		}
	}
	if got := recorded.reasons(); len(got) != 0 {
		t.Fatalf("recorded %q", got)
	}
	forged := nats.NewMsg("admin.conversation.create")
	forged.Data = []byte(`{"id":"c2","owner":"alice"}`)
	for _, name := range []string{"Nats-Request-Info", "Actor", "Statuswire-Actor"} {
		forged.Header.Set(name, `{"acc":"STATUS","user":"bob"}`)
	}
	_, err := h.nc.RequestMsg(forged, testkit.WaitLimit)
	testkit.Must(t, err)
	if got := strings.Join(recorded.reasons(), "|"); got != "conversation_created by operator: c2 alice conversation created" {
		t.Errorf("recorded %q, want actor operator", got)
	}
}
