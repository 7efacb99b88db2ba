package httpsource_test

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/httpsource"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func respond500(w http.ResponseWriter, _ *http.Request) {
	w.WriteHeader(http.StatusInternalServerError)
}

func TestDownBackendFailsFastAndRecovers(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	s, _ := b.startSource()
	if _, err := s.Lookup(t.Context(), aliceC1); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		b.setHandler(respond500)
		testkit.Eventually(t, "the backend is marked down", func() bool { _, _ = s.Lookup(t.Context(), bobC1); return s.Stats().Down })
		before := 0
		b.set(func() { before = strings.Count(strings.Join(b.requests, " "), "carol") })
		for i := range 1000 {
			if a, err := s.Lookup(t.Context(), directory.Query{Conversation: status.ConversationID(fmt.Sprint("c", i)), User: "carol"}); err == nil || a.OK {
				t.Fatalf("got %+v, %v", a, err)
			}
		}
		b.set(func() {
			if n := strings.Count(strings.Join(b.requests, " "), "carol") - before; n > 100 { // allow for trials
				t.Errorf("%d of 1000 lookups reached the backend", n)
			}
		})
		b.setHandler(nil)
		testkit.Eventually(t, "the backend has recovered", func() bool { return !s.Stats().Down })
		if a, err := s.Lookup(t.Context(), aliceC1); err != nil || !a.OK {
			t.Errorf("after recovery: %+v, %v", a, err)
		}
	}
	testkit.Eventually(t, "the recovery is logged", func() bool { return b.log.Count("backend recovered") >= 2 })
	for _, once := range []string{"is not responding", "backend recovered"} {
		if n := b.log.Count(once); n != 2 {
			t.Errorf("the log says %q %d times:\n%s", once, n, b.log)
		}
	}
}

// A user who finds a query that breaks the backend must not lock out other users.
func TestFailingQueryDoesNotMarkBackendDown(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	s, received := b.startSource()
	if _, err := s.Lookup(t.Context(), aliceC1); err != nil {
		t.Fatal(err)
	}
	b.setHandler(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "poison") {
			respond500(w, r)
			return
		}
		_, _ = io.WriteString(w, `{"allowed":true}`)
	})
	for range 100 {
		if _, err := s.Lookup(t.Context(), directory.Query{Conversation: "poison", User: "mallory"}); err == nil {
			t.Fatal("lookup succeeded, want an error")
		}
		if s.Stats().Down {
			t.Fatal("the backend was marked down")
		}
	}
	if a, err := s.Lookup(t.Context(), aliceC1); err != nil || !a.OK || len(received) > 0 {
		t.Errorf("got %+v, %v, and %d changes", a, err, len(received))
	}
}

// The last lookup that succeeded is of the conversation that now fails.
func TestFailingConversationStopsNoOther(t *testing.T) {
	t.Parallel()
	for name, failing := range map[string]string{"one": "big", "unknown ids too": "big|statuswire_check"} {
		t.Run(name, func(t *testing.T) {
			b := newFakeBackend(t)
			s, _ := b.startSource()
			big := directory.Query{Conversation: "big", User: "bob"}
			_, err := s.Lookup(t.Context(), big)
			testkit.Must(t, err)
			fails := regexp.MustCompile(failing)
			var probes atomic.Int64
			b.setHandler(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				if strings.Contains(string(body), "bob") {
					probes.Add(1)
				}
				if fails.Match(body) {
					respond500(w, r)
					return
				}
				_, _ = io.WriteString(w, `{"allowed":true}`)
			})
			testkit.Eventually(t, "lookups and probes have failed", func() bool {
				_, _ = s.Lookup(t.Context(), directory.Query{Conversation: "big", User: "carol"})
				return probes.Load() > 5
			})
			if a, err := s.Lookup(t.Context(), aliceC1); err != nil || !a.OK || s.Stats().Down {
				t.Errorf("got %+v, %v, with %+v", a, err, s.Stats())
			}
		})
	}
}

// After a start, no query is known to succeed, and those for unknown ids may outnumber the others.
func TestUnknownIDsDoNotKeepBackendDown(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	b.setHandler(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); !strings.Contains(string(body), "alice") {
			http.NotFound(w, r)
			return
		}
		_, _ = io.WriteString(w, `{"allowed":true}`)
	})
	s := b.newSource()
	testkit.Must(t, s.Start(t.Context(), make(changeRecorder, 100)))
	testkit.Eventually(t, "the backend is marked down", func() bool { return s.Stats().Down })
	if a, err := s.Lookup(t.Context(), aliceC1); err != nil || !a.OK {
		t.Fatalf("got %+v, %v", a, err)
	}
	testkit.Eventually(t, "the backend has recovered", func() bool {
		_, _ = s.Lookup(t.Context(), bobC1)
		return !s.Stats().Down
	})
}

// The last successful query may itself start to fail.
func TestTrialEndsOutageThatProbesCannot(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	s, _ := b.startSource()
	if _, err := s.Lookup(t.Context(), aliceC1); err != nil {
		t.Fatal(err)
	}
	b.setHandler(respond500)
	testkit.Eventually(t, "the backend is marked down", func() bool { _, _ = s.Lookup(t.Context(), aliceC1); return s.Stats().Down })
	b.setHandler(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); !strings.Contains(string(body), "carol") {
			respond500(w, r)
			return
		}
		_, _ = io.WriteString(w, `{"allowed":true}`)
	})
	testkit.Eventually(t, "carol has access", func() bool {
		a, err := s.Lookup(t.Context(), directory.Query{Conversation: "c1", User: "carol"})
		return err == nil && a.OK
	})
}

func TestStartRetriesUnreachableBackend(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	b.setHandler(respond500)
	s, received := b.newSource(), make(changeRecorder, 100)
	testkit.Must(t, s.Start(t.Context(), received))
	testkit.Eventually(t, "the backend is marked down", func() bool { return s.Stats().Down })
	b.setHandler(nil)
	testkit.Eventually(t, "the backend has recovered", func() bool { return !s.Stats().Down })
	if a, err := s.Lookup(t.Context(), aliceC1); err != nil || !a.OK {
		t.Errorf("got %+v, %v", a, err)
	}
}

func TestHealthCheckDetectsOutageWhileIdle(t *testing.T) {
	t.Parallel()
	b := newFakeBackend(t)
	s, _ := b.startSource(func(o *httpsource.Options) { o.Alive = 10 * time.Millisecond })
	b.setHandler(respond500)
	testkit.Eventually(t, "the backend is marked down", func() bool { return s.Stats().Down })
}
