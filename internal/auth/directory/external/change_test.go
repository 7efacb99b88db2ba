package external_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
)

func TestChangeOfKindIsNoticed(t *testing.T) {
	for _, tt := range []struct {
		recorded, current external.Kind
		conversations     int
		hasStatuses       bool
		want              string // part of the effects; "" if nothing has changed
	}{
		{"", external.KV, 0, false, ""},
		{"", external.KV, 1, true, ""},
		{"", external.Token, 0, true, ""},
		{"", external.Token, 1, false, "start once with the previous kind"},
		{"", external.KV, 0, true, "start once with the previous kind"},
		{external.KV, external.Token, 0, false, "have no effect"},
		{external.Token, external.KV, 1, true, "until you create or import it"},
		{external.Token, external.Postgres, 0, true, "links end permanently"},
		{external.Postgres, external.HTTP, 0, false, "only where the new directory gives it"},
		{external.NATS, external.Token, 0, true, `claim "conversations"`},
	} {
		change := external.Change{
			Recorded: tt.recorded, To: external.Options{Kind: tt.current},
			BuiltIn: make([]directory.Conversation, tt.conversations), HasStatuses: tt.hasStatuses,
		}
		if got := strings.Join(change.Effects(), "; "); !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
