package natslink_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/natslink"
	"github.com/statuswire/statuswire/status"
)

func TestPrefixSettings(t *testing.T) {
	for setting, want := range map[string]string{"": "status.*.*", "Acme.sw": "Acme.sw.*.*", "sw.": "sw.*.*"} {
		if p := natslink.PrefixOf(setting); p.Check() != nil || p.Subjects() != want {
			t.Errorf("%q: got %s, %v", setting, p.Subjects(), p.Check())
		}
	}
	for _, setting := range []string{".", ".a", "a..b", "a.>", "a.*.*", "a b", "a\r\nPUB", "$JS", "_INBOX", strings.Repeat("a", 257)} {
		if natslink.PrefixOf(setting).Check() == nil {
			t.Errorf("%q is accepted", setting)
		}
	}
}

func FuzzSplitReversesExternal(f *testing.F) {
	for _, subject := range []string{"acme.sw.c1.info", "acme.swx.c1.info", "acme.sw.c1", "acme.sw.a.b.c", "status.c1.info"} {
		f.Add(subject)
	}
	const prefix = natslink.Prefix("acme.sw")
	f.Fuzz(func(t *testing.T, subject string) {
		c, category, refusal := prefix.Split(subject)
		if refusal != nil {
			return
		}
		if local := status.Subject(c, category); strings.Count(local, ".") != 2 || prefix.External(local) != subject {
			t.Errorf("%q becomes %q", subject, local)
		}
	})
}
