package status_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/status"
)

// Permissions are checked on the suffix, so it must match the conversation under which the
// status is stored.
func TestParseSubmitSubjectRejectsMismatchedSuffix(t *testing.T) {
	longest := strings.Repeat("x", status.MaxConversationIDBytes)
	for _, id := range []string{"a", "-", "--", "ab", "acme-1", "a--b", "-a", "a-", "_", longest} {
		subject := "submit.n1." + id + ".engine." + status.Letters(id)
		if c, category, err := status.ParseSubmitSubject(subject); string(c) != id || category != "engine" || err != nil {
			t.Errorf("%s: %q, %q, %v", subject, c, category, err)
		}
	}
	for _, subject := range []string{
		"submit.n1.other.engine.a.c.m.e", "submit.n1.other.engine.o.t.h.e.x", "submit.n1.other.engine.o.t.h.e", "submit.n1.other.engine.o.t.h.e.r.s",
		"submit.n1.other.engine.other", "submit.n1.other.engine.o.ther", "submit.n1.other.engine.", "submit.n1.other", "submit.n1", "submit", "", "submit.other.engine",
		"submit.n1.ab.engine.a-b", "submit.n1.a.engine.a.", "submit.n1.a.engine..a", "submit.n1..engine.", "submit.n1.a.Engine.a", "submit.n1.a*.engine.a.*", "status.a.engine.a",
		"submit.n1." + longest + "x.engine." + status.Letters(longest+"x"),
	} {
		if c, category, err := status.ParseSubmitSubject(subject); err == nil || c != "" || category != "" {
			t.Errorf("%s: %q, %q, %v", subject, c, category, err)
		}
	}
}
