package session_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/auth/session"
)

// The id shown in a listing must be accepted by kick.
func TestIDTextRoundTrip(t *testing.T) {
	for want, id := range map[string]session.ID{
		"5":    {Number: 5},
		"n1/5": {Node: "n1", Number: 5},
	} {
		text, err := id.MarshalText()
		if err != nil || string(text) != want {
			t.Errorf("%+v is shown as %q (%v), want %q", id, text, err, want)
		}
		var read session.ID
		if err := read.UnmarshalText(text); err != nil || read != id {
			t.Errorf("%q is read as %+v (%v)", text, read, err)
		}
	}
	for _, invalid := range []string{"", "n1", "n1/", "/x", "n1/-5"} {
		if err := new(session.ID).UnmarshalText([]byte(invalid)); err == nil {
			t.Errorf("%q was accepted as an id", invalid)
		}
	}
}
