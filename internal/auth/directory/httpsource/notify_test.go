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

// change is a signed one.
func change(t testing.TB, by, id, body string) http.Header {
	t.Helper()
	s, err := webhook.ParseSecrets([]byte(by))
	testkit.Must(t, err)
	h := http.Header{}
	s.Sign(h, id, time.Now(), []byte(body))
	return h
}

func TestASignedChangeIsTold(t *testing.T) {
	t.Parallel()
	s, heard := newTeam(t).started()
	for body, want := range map[string]directory.Change{
		`{"conversation":"c1"}`: {Conversation: "c1"},
		`{"user":"alice"}`:      {User: "alice"},
		`{}`:                    {},
	} {
		testkit.Must(t, s.Hear(change(t, secret, body[:len(body)-1], body), []byte(body)))
		heard.want(t, want)
	}
	const slip = `{"conversation_id":"c1"}`
	if err := s.Hear(change(t, secret, "slip", slip), []byte(slip)); err == nil || errors.Is(err, webhook.ErrForged) || !strings.Contains(err.Error(), "conversation_id") && !strings.Contains(err.Error(), "known fields are") {
		t.Errorf("got %v", err)
	}
	if len(heard) > 0 {
		t.Errorf("something is told of it: %+v", <-heard)
	}
}

func TestWhatIsNotSignedOrWasHereIsNotTold(t *testing.T) {
	t.Parallel()
	b := newTeam(t)
	s, heard := b.started()
	const body = `{"conversation":"c1"}`
	once := change(t, secret, "m1", body)
	testkit.Must(t, s.Hear(once, []byte(body)))
	heard.want(t, directory.Change{Conversation: "c1"})
	var question http.Header
	b.answers(func(_ http.ResponseWriter, r *http.Request) { b.set(func() { question = r.Header.Clone() }) })
	_, _ = s.Ask(t.Context(), directory.Question{Conversation: "c1"})
	b.answers(nil)
	var sent http.Header
	b.set(func() { sent = question })
	for name, h := range map[string]http.Header{
		"again": once, "by another": change(t, another, "m2", body), "not signed": {}, "a question of our own": sent,
	} {
		if err := s.Hear(h, []byte(body)); !errors.Is(err, webhook.ErrForged) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if len(heard) > 0 {
		t.Errorf("told: %+v", <-heard)
	}
}

// A secret is replaced while questions and changes come: the new one beside the old one,
// then alone. In between the file is half written, and open to all.
func TestASecretIsReplacedWhileItRuns(t *testing.T) {
	t.Parallel()
	b := newTeam(t)
	s, heard := b.started()
	known := func(by string) bool {
		err := s.Hear(change(t, by, rand.Text(), `{}`), []byte(`{}`))
		if err == nil {
			heard.want(t, directory.Change{})
		}
		return err == nil
	}
	asked := func() {
		t.Helper()
		if a, err := s.Ask(t.Context(), aliceC1); err != nil || !a.Yes {
			t.Errorf("a question: %+v, %v", a, err)
		}
	}
	asked()
	b.write("secret", another+"\n"+secret)
	testkit.Eventually(t, "the new one is believed", func() bool { return known(another) })
	if !known(secret) {
		t.Error("the old one is not believed any more")
	}
	asked()
	b.knows(another)
	asked()
	path := b.write("secret", another[:10])
	testkit.Eventually(t, "the log says what is wrong", func() bool { return b.log.Count("has 10 bytes") == 1 })
	b.write("secret", another)
	testkit.Must(t, os.Chmod(path, 0o644))
	testkit.Eventually(t, "the log says who may read it", func() bool { return b.log.Count("accessible to every user") == 1 })
	if !known(secret) || !known(another) {
		t.Error("a file that cannot be used took the secrets of before along")
	}
	testkit.Must(t, os.Chmod(path, 0o600))
	testkit.Eventually(t, "the old one is refused", func() bool { return !known(secret) })
	asked()
}

func TestAnAuthorityIsReplacedWhileItRuns(t *testing.T) {
	t.Parallel()
	b := newTeam(t)
	s, _ := b.started()
	if _, err := s.Ask(t.Context(), aliceC1); err != nil {
		t.Fatal(err)
	}
	b.certified()
	b.server.CloseClientConnections()
	testkit.Eventually(t, "the new authority is believed", func() bool { a, err := s.Ask(t.Context(), aliceC1); return err == nil && a.Yes })
}

// Whatever a stranger posts changes nothing; whatever the team signs is read or refused.
func FuzzHear(f *testing.F) {
	path := filepath.Join(f.TempDir(), "secret")
	testkit.Must(f, os.WriteFile(path, []byte(secret), 0o600))
	s, err := httpsource.New(httpsource.Options{URL: "https://app.example.com", SecretFile: path})
	testkit.Must(f, err)
	f.Add("m1", "1700000000", "v1,", `{"conversation":"c1"}`)
	f.Add("ask_1", "0", "v1,AAAA v1,BBBB", `{"user":7}`)
	f.Add("m.1", "-1", " ", `{}`)
	f.Fuzz(func(t *testing.T, id, stamp, signature, body string) {
		if err := s.Hear(http.Header{"Webhook-Id": {id}, "Webhook-Timestamp": {stamp}, "Webhook-Signature": {signature}}, []byte(body)); !errors.Is(err, webhook.ErrForged) {
			t.Fatalf("a stranger is told %v", err)
		}
		if err := s.Hear(change(t, secret, "m1", body), []byte(body)); errors.Is(err, webhook.ErrForged) && !errors.Is(err, webhook.ErrReplayed) {
			t.Fatalf("the team is told %v", err)
		}
	})
}
