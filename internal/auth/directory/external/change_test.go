package external_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/directory/external"
)

func TestChangeOfKindIsNoticed(t *testing.T) {
	for _, tt := range []struct {
		recorded, current             external.Kind
		hasConversations, hasStatuses bool
		want                          string // part of the description; "" if nothing has changed
	}{
		{"", external.KV, false, false, ""},
		{"", external.KV, true, true, ""},
		{"", external.Token, false, true, ""},
		{"", external.Token, true, false, "have no effect"},
		{"", external.KV, false, true, "first start once with the previous kind"},
		{external.Token, external.Token, true, true, ""},
		{external.Token, external.KV, true, true, "until you create or import it"},
		{external.Token, external.Postgres, false, true, "links end permanently"},
		{external.Postgres, external.HTTP, false, false, "only where the new directory gives it"},
		{external.NATS, external.Token, false, true, `claim "conversations"`},
	} {
		previous := external.PreviousKind(tt.recorded, tt.current, tt.hasConversations, tt.hasStatuses)
		got := ""
		if previous != tt.current {
			got = external.DescribeChange(previous, external.Options{Kind: tt.current}, nil)
		}
		if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
