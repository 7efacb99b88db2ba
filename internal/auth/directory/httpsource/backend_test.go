package httpsource_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func fails(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }

func TestABackEndThatIsDownIsLeftAloneAndEverythingLookedAtWhenItIsBack(t *testing.T) {
	t.Parallel()
	b := newTeam(t)
	s, heard := b.started()
	if _, err := s.Ask(t.Context(), aliceC1); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		b.answers(fails)
		testkit.Eventually(t, "it is taken for down", func() bool { _, _ = s.Ask(t.Context(), bobC1); return s.Stats().Down })
		before := 0
		b.set(func() { before = strings.Count(strings.Join(b.asked, " "), "carol") })
		for range 1000 {
			if a, err := s.Ask(t.Context(), directory.Question{Conversation: "c1", User: "carol"}); err == nil || a.Yes {
				t.Fatalf("got %+v, %v", a, err)
			}
		}
		b.set(func() {
			if n := strings.Count(strings.Join(b.asked, " "), "carol") - before; n > 100 { // those of the trials
				t.Errorf("of 1000 questions %d were asked", n)
			}
		})
		b.answers(nil)
		heard.want(t, directory.Change{})
		if a, err := s.Ask(t.Context(), aliceC1); err != nil || !a.Yes {
			t.Errorf("when it is back: %+v, %v", a, err)
		}
	}
	for _, once := range []string{"is not responding", "backend recovered"} {
		if n := b.log.Count(once); n != 2 {
			t.Errorf("the log says %q %d times:\n%s", once, n, b.log)
		}
	}
}

// Who finds a question on which the back end fails has nobody else refused.
func TestOneQuestionThatFailsTakesNothingFromOthers(t *testing.T) {
	t.Parallel()
	b := newTeam(t)
	s, heard := b.started()
	if _, err := s.Ask(t.Context(), aliceC1); err != nil {
		t.Fatal(err)
	}
	b.answers(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "poison") {
			fails(w, r)
			return
		}
		_, _ = io.WriteString(w, `{"allowed":true}`)
	})
	for range 100 {
		if _, err := s.Ask(t.Context(), directory.Question{Conversation: "poison", User: "mallory"}); err == nil {
			t.Fatal("it has an answer")
		}
		if s.Stats().Down {
			t.Fatal("the back end is taken for down")
		}
	}
	if a, err := s.Ask(t.Context(), aliceC1); err != nil || !a.Yes || len(heard) > 0 {
		t.Errorf("got %+v, %v, and %d changes", a, err, len(heard))
	}
}

// What was answered last need not have an answer for ever.
func TestABackEndIsUpAgainWhenItAnswersWhatSomebodyAsks(t *testing.T) {
	t.Parallel()
	b := newTeam(t)
	s, heard := b.started()
	if _, err := s.Ask(t.Context(), aliceC1); err != nil {
		t.Fatal(err)
	}
	b.answers(fails)
	testkit.Eventually(t, "it is taken for down", func() bool { _, _ = s.Ask(t.Context(), aliceC1); return s.Stats().Down })
	b.answers(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); !strings.Contains(string(body), "carol") {
			fails(w, r)
			return
		}
		_, _ = io.WriteString(w, `{"allowed":true}`)
	})
	testkit.Eventually(t, "carol is let in", func() bool {
		a, err := s.Ask(t.Context(), directory.Question{Conversation: "c1", User: "carol"})
		return err == nil && a.Yes
	})
	heard.want(t, directory.Change{})
}

func TestABackEndThatIsAwayAtTheStartIsWaitedFor(t *testing.T) {
	t.Parallel()
	b := newTeam(t)
	b.answers(fails)
	s, heard := b.source(), make(changes, 100)
	testkit.Must(t, s.Start(t.Context(), heard))
	testkit.Eventually(t, "it is taken for down", func() bool { return s.Stats().Down })
	b.answers(nil)
	heard.want(t, directory.Change{})
	if a, err := s.Ask(t.Context(), aliceC1); err != nil || !a.Yes {
		t.Errorf("got %+v, %v", a, err)
	}
}
