package httpsource_test

import (
	"crypto/rand"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/httpsource"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// signedHeader returns the webhook headers for a signed body.
func signedHeader(t testing.TB, signingSecret, id, body string) http.Header {
	t.Helper()
	s, err := webhook.ParseSecrets([]byte(signingSecret))
	testkit.Must(t, err)
	h := http.Header{}
	s.Sign(h, id, time.Now(), []byte(body))
	return h
}

func TestSignedWebhookReportsChange(t *testing.T) {
	t.Parallel()
	s, received := newFakeBackend(t).startSource()
	for body, want := range map[string]directory.Change{
		`{"conversation":"c1"}`: {Conversation: "c1"},
		`{"user":"alice"}`:      {User: "alice"},
		`{}`:                    {},
	} {
		testkit.Must(t, s.HandleWebhook(signedHeader(t, secret, body[:len(body)-1], body), []byte(body)))
		received.want(t, want)
	}
	const misspelled = `{"conversation_id":"c1"}`
	if err := s.HandleWebhook(signedHeader(t, secret, "slip", misspelled), []byte(misspelled)); err == nil || errors.Is(err, webhook.ErrForged) || !strings.Contains(err.Error(), "conversation_id") && !strings.Contains(err.Error(), "known fields are") {
		t.Errorf("got %v", err)
	}
	if len(received) > 0 {
		t.Errorf("an invalid change was reported: %+v", <-received)
	}
}

func TestUnsignedOrReplayedWebhookIsRejected(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	s, received := b.startSource()
	const body = `{"conversation":"c1"}`
	once := signedHeader(t, secret, "m1", body)
	testkit.Must(t, s.HandleWebhook(once, []byte(body)))
	received.want(t, directory.Change{Conversation: "c1"})
	var captured http.Header
	b.setHandler(func(_ http.ResponseWriter, r *http.Request) { b.set(func() { captured = r.Header.Clone() }) })
	_, _ = s.Lookup(t.Context(), directory.Query{Conversation: "c1"})
	b.setHandler(nil)
	var sent http.Header
	b.set(func() { sent = captured })
	for name, h := range map[string]http.Header{
		"again": once, "by another": signedHeader(t, newSecret, "m2", body), "not signed": {}, "replayed lookup request": sent,
	} {
		if err := s.HandleWebhook(h, []byte(body)); !errors.Is(err, webhook.ErrForged) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if len(received) > 0 {
		t.Errorf("reported %+v", <-received)
	}
}

// The secret is rotated in two steps: first both secrets, then only the new one. In between,
// the file is briefly truncated and world-readable.
func TestSecretRotationWithoutRestart(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	s, received := b.startSource()
	accepts := func(by string) bool {
		err := s.HandleWebhook(signedHeader(t, by, rand.Text(), `{}`), []byte(`{}`))
		if err == nil {
			received.want(t, directory.Change{})
		}
		return err == nil
	}
	wantLookupOK := func() {
		t.Helper()
		if a, err := s.Lookup(t.Context(), aliceC1); err != nil || !a.OK {
			t.Errorf("a question: %+v, %v", a, err)
		}
	}
	wantLookupOK()
	b.write("secret", newSecret+"\n"+secret)
	testkit.Eventually(t, "the new secret is accepted", func() bool { return accepts(newSecret) })
	if !accepts(secret) {
		t.Error("the old secret is no longer accepted")
	}
	wantLookupOK()
	b.setSecrets(newSecret)
	wantLookupOK()
	path := b.write("secret", newSecret[:10])
	testkit.Eventually(t, "the short secret is logged", func() bool { return b.log.Count("has 10 bytes") == 1 })
	b.write("secret", newSecret)
	testkit.Must(t, os.Chmod(path, 0o644))
	testkit.Eventually(t, "the file mode is logged", func() bool { return b.log.Count("accessible to every user") == 1 })
	if !accepts(secret) || !accepts(newSecret) {
		t.Error("an invalid file discarded the previous secrets")
	}
	testkit.Must(t, os.Chmod(path, 0o600))
	testkit.Eventually(t, "the old secret is rejected", func() bool { return !accepts(secret) })
	wantLookupOK()
}

func TestCARotationWithoutRestart(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	s, _ := b.startSource()
	if _, err := s.Lookup(t.Context(), aliceC1); err != nil {
		t.Fatal(err)
	}
	b.rotateCertificate()
	b.server.CloseClientConnections()
	testkit.Eventually(t, "the new CA is trusted", func() bool { a, err := s.Lookup(t.Context(), aliceC1); return err == nil && a.OK })
}

// Unsigned input is always rejected as forged. Signed input is either accepted or rejected as
// invalid.
func FuzzHandleWebhook(f *testing.F) {
	path := filepath.Join(f.TempDir(), "secret")
	testkit.Must(f, os.WriteFile(path, []byte(secret), 0o600))
	s, err := httpsource.New(httpsource.Options{URL: "https://app.example.com", SecretFile: path})
	testkit.Must(f, err)
	f.Add("m1", "1700000000", "v1,", `{"conversation":"c1"}`)
	f.Add("ask_1", "0", "v1,AAAA v1,BBBB", `{"user":7}`)
	f.Add("m.1", "-1", " ", `{}`)
	f.Fuzz(func(t *testing.T, id, stamp, signature, body string) {
		if err := s.HandleWebhook(http.Header{"Webhook-Id": {id}, "Webhook-Timestamp": {stamp}, "Webhook-Signature": {signature}}, []byte(body)); !errors.Is(err, webhook.ErrForged) {
			t.Fatalf("unsigned input: got %v, want ErrForged", err)
		}
		if err := s.HandleWebhook(signedHeader(t, secret, "m1", body), []byte(body)); errors.Is(err, webhook.ErrForged) && !errors.Is(err, webhook.ErrReplayed) {
			t.Fatalf("signed input: got %v", err)
		}
	})
}
