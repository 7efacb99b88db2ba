package webhook_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/webhook"
)

var now = time.Unix(1_700_000_000, 0)

func mustParseSecrets(t testing.TB, text string) webhook.Secrets {
	t.Helper()
	s, err := webhook.ParseSecrets([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

const (
	oldSecret = "the secret of yesterday, long enough"
	newSecret = "the secret of today, long enough too"
)

// The message is a test vector of the Standard Webhooks libraries.
func TestSignMatchesStandardWebhooksVector(t *testing.T) {
	h := http.Header{}
	mustParseSecrets(t, "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").Sign(h, "msg_p5jXN8AQM9LWM0D4loKWxJek", time.Unix(1614265330, 0), []byte(`{"test": 2432232314}`))
	for name, want := range map[string]string{
		"webhook-id": "msg_p5jXN8AQM9LWM0D4loKWxJek", "webhook-timestamp": "1614265330",
		"webhook-signature": "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=",
	} {
		if got := h.Get(name); got != want {
			t.Errorf("%s is %s, want %s", name, got, want)
		}
	}
}

func TestParseSecrets(t *testing.T) {
	got := mustParseSecrets(t, "\n  "+newSecret+" \r\n\nwhsec_MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIz\n")
	if len(got) != 2 || string(got[0]) != newSecret || string(got[1]) != "012345678901234567890123" {
		t.Errorf("got %q", got)
	}
	for text, want := range map[string]string{
		"":                                    "no secret found",
		" \n\n":                               "no secret found",
		"short":                               "has 5 bytes",
		newSecret + "\nhalf":                  "has 4 bytes",
		"whsec_" + newSecret:                  "not valid base64",
		"whsec_c2hvcnQ=":                      "has 5 bytes",
		strings.Repeat(newSecret+"\n", 9):     "found 9 secrets",
		strings.Repeat(" ", 100) + "x\r\ny z": "has 1 bytes",
	} {
		if _, err := webhook.ParseSecrets([]byte(text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), newSecret) {
			t.Errorf("%.20q: %v, want %q", text, err, want)
		}
	}
}

func TestVerifyChecksSignatureAndTimestamp(t *testing.T) {
	body := []byte(`{"conversation":"c1"}`)
	both := mustParseSecrets(t, newSecret+"\n"+oldSecret)
	for name, tt := range map[string]struct {
		change func(h http.Header)
		body   string
		at     time.Duration
		known  webhook.Secrets
		want   error
	}{
		"unmodified":                     {},
		"signed with additional secrets": {known: mustParseSecrets(t, oldSecret)},
		"near the end of the window":     {at: 5 * time.Minute},
		"from a clock that is ahead":     {at: -5 * time.Minute},
		"after the window":               {at: 5*time.Minute + time.Second, want: webhook.ErrTimestamp},
		"before the window":              {at: -5*time.Minute - time.Second, want: webhook.ErrTimestamp},
		"another body":                   {body: `{"conversation":"c2"}`, want: webhook.ErrSignature},
		"no secret in common":            {known: mustParseSecrets(t, "a secret that nobody has, long enough"), want: webhook.ErrSignature},
		"another id":                     {change: func(h http.Header) { h.Set("webhook-id", "other") }, want: webhook.ErrSignature},
		"another time":                   {change: func(h http.Header) { h.Set("webhook-timestamp", "1700000001") }, want: webhook.ErrSignature},
		"timestamp in another notation":  {change: func(h http.Header) { h.Set("webhook-timestamp", "+1700000000") }, want: webhook.ErrSignature},
		"a signature of another version": {change: func(h http.Header) { h.Set("webhook-signature", "v2"+h.Get("webhook-signature")[2:46]) }, want: webhook.ErrSignature},
		"truncated signature":            {change: func(h http.Header) { h.Set("webhook-signature", h.Get("webhook-signature")[:20]) }, want: webhook.ErrSignature},
		"no id":                          {change: func(h http.Header) { h.Del("webhook-id") }, want: webhook.ErrNotSigned},
		"id with a period":               {change: func(h http.Header) { h.Set("webhook-id", "m1.1700000000") }, want: webhook.ErrNotSigned},
		"no time":                        {change: func(h http.Header) { h.Del("webhook-timestamp") }, want: webhook.ErrNotSigned},
		"a time in ms":                   {change: func(h http.Header) { h.Set("webhook-timestamp", "1700000000000") }, want: webhook.ErrTimestamp},
		"no signature":                   {change: func(h http.Header) { h.Del("webhook-signature") }, want: webhook.ErrNotSigned},
	} {
		t.Run(name, func(t *testing.T) {
			h, received, known := http.Header{}, body, both
			both.Sign(h, "m1", now, body)
			if tt.change != nil {
				tt.change(h)
			}
			if tt.body != "" {
				received = []byte(tt.body)
			}
			if tt.known != nil {
				known = tt.known
			}
			var in webhook.Verifier
			if err := in.Verify(now.Add(tt.at), known, h, received); !errors.Is(err, tt.want) || tt.want != nil && !errors.Is(err, webhook.ErrForged) {
				t.Errorf("got %v, want %v", err, tt.want)
			}
		})
	}
}

func TestVerifyRejectsReplayWithAnySecret(t *testing.T) {
	var in webhook.Verifier
	known, body := mustParseSecrets(t, newSecret+"\n"+oldSecret), []byte(`{}`)
	verify := func(at time.Time, secret string, id string) error {
		h := http.Header{}
		mustParseSecrets(t, secret).Sign(h, id, at, body)
		return in.Verify(now, known, h, body)
	}
	if err := verify(now, newSecret, "m1"); err != nil {
		t.Fatal(err)
	}
	for _, secret := range []string{newSecret, oldSecret} {
		if err := verify(now, secret, "m1"); !errors.Is(err, webhook.ErrReplayed) {
			t.Errorf("again: %v", err)
		}
	}
	for at, id := range map[time.Time]string{now: "m2", now.Add(-time.Second): "m1"} {
		if err := verify(at, newSecret, id); err != nil {
			t.Errorf("another one: %v", err)
		}
	}
	var sent sync.WaitGroup
	accepted := make(chan struct{}, 20)
	for range cap(accepted) {
		sent.Go(func() {
			if verify(now, newSecret, "m3") == nil {
				accepted <- struct{}{}
			}
		})
	}
	sent.Wait()
	if len(accepted) != 1 {
		t.Errorf("%d concurrent copies were accepted, want 1", len(accepted))
	}
}

// When the window has more messages than can be recorded, the oldest are evicted. They must
// still be rejected if they are replayed.
func TestVerifyRejectsReplayOfEvictedMessage(t *testing.T) {
	var in webhook.Verifier
	known := mustParseSecrets(t, newSecret)
	first, h := http.Header{}, http.Header{}
	known.Sign(first, "first", now, nil)
	if err := in.Verify(now, known, first, nil); err != nil {
		t.Fatal(err)
	}
	for i := range 70_000 {
		at := now.Add(time.Duration(i) * time.Millisecond)
		known.Sign(h, fmt.Sprint("m", i), at, nil)
		if err := in.Verify(at, known, h, nil); err != nil {
			t.Fatalf("message %d: %v", i, err)
		}
	}
	if err := in.Verify(now.Add(time.Minute), known, first, nil); !errors.Is(err, webhook.ErrTimestamp) {
		t.Errorf("got %v", err)
	}
}

// FuzzVerifier checks that no input is accepted without a valid signature.
func FuzzVerifier(f *testing.F) {
	known := mustParseSecrets(f, newSecret+"\n"+oldSecret)
	h := http.Header{}
	known.Sign(h, "m1", now, []byte(`{}`))
	f.Add("m1", "1700000000", h.Get("webhook-signature")[:47], `{"user":"alice"}`)
	f.Add("m1.1700000000", "1", h.Get("webhook-signature"), `{}`)
	f.Add("", "-1", "v1, v1,", "")
	f.Fuzz(func(t *testing.T, id, timestamp, signature, body string) {
		var in webhook.Verifier
		sent := http.Header{"Webhook-Id": {id}, "Webhook-Timestamp": {timestamp}, "Webhook-Signature": {signature}}
		if err := in.Verify(now, known, sent, []byte(body)); !errors.Is(err, webhook.ErrForged) && (id != "m1" || timestamp != "1700000000" || body != `{}`) {
			t.Fatalf("taken: %v", err)
		}
	})
}
