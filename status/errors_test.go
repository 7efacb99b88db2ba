package status_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/status"
)

func TestWireErrorsHaveUniqueCodes(t *testing.T) {
	last := 19999
	names := map[string]bool{}
	for _, e := range status.Errors() {
		if e.Error.ErrCode <= last || e.Error.ErrCode > 65535 {
			t.Errorf("%s: err_code %d must be above %d and fit in 16 bits", e.Name, e.Error.ErrCode, last)
		}
		last = e.Error.ErrCode
		if names[e.Name] {
			t.Errorf("%s is listed twice", e.Name)
		}
		names[e.Name] = true
		if e.Error.Description == "" || e.Do == "" {
			t.Errorf("%s: Description or Do is empty", e.Name)
		}
	}
}

func TestDecodedErrorMatchesSentinel(t *testing.T) {
	sent := status.ErrUnknownCategory.Withf("unknown category %q", "bad")
	var received struct{ Error *status.Error }
	if err := json.Unmarshal(sent.Response(), &received); err != nil {
		t.Fatal(err)
	}
	err := fmt.Errorf("publish: %w", received.Error)
	if !errors.Is(err, status.ErrUnknownCategory) {
		t.Errorf("%v is not ErrUnknownCategory", err)
	}
	if errors.Is(err, status.ErrUnknownConversation) {
		t.Errorf("%v is ErrUnknownConversation", err)
	}
	if want := `unknown category "bad" (err_code 20003)`; received.Error.Error() != want {
		t.Errorf("got %q, want %q", received.Error.Error(), want)
	}
	if status.ErrUnknownCategory.Description != "unknown category" {
		t.Error("Withf changed the sentinel")
	}
}

func TestQuoteTruncatesAtRuneBoundary(t *testing.T) {
	for _, c := range []struct{ name, in, want string }{
		{"short stays", "abc", `"abc"`},
		{"control characters are escaped", "a\n\x00", `"a\n\x00"`},
		{"long input is truncated", strings.Repeat("x", 70), `"` + strings.Repeat("x", 64) + `"…`},
		{"no rune is split", strings.Repeat("x", 63) + "éé", `"` + strings.Repeat("x", 63) + `"…`},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := status.Quote(c.in); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func TestErrorRetryable(t *testing.T) {
	for _, c := range []struct {
		err  status.Error
		want bool
	}{
		{*status.ErrUnavailable, true},
		{*status.ErrNoText, false},
		{status.Error{Code: 409, ErrCode: 10158}, true},  // JetStream: the same id is still being replicated
		{status.Error{Code: 400, ErrCode: 10071}, false}, // another JetStream error
	} {
		if c.err.Retryable() != c.want {
			t.Errorf("%v: retryable %v, want %v", &c.err, c.err.Retryable(), c.want)
		}
	}
}
