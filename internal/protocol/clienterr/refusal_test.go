package clienterr_test

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// maxReasonBytes is the longest reason in a close frame (RFC 6455, section 5.5).
const maxReasonBytes = 123

// limitResult returns a result for the limit with large numbers, to maximize the message
// length.
func limitResult(name limit.Name) limit.Result {
	return limit.Result{Name: name, Limit: 1_000_000, Used: 1_000_000, Wanted: 1_000_000}
}

func TestCloseReasonsFitInCloseFrame(t *testing.T) {
	long := strings.Repeat("ü", 100)
	for name, c := range map[string]clienterr.CloseReason{
		"stopping":                  clienterr.CloseStopping(),
		"expired":                   clienterr.CloseExpired(),
		"dead":                      clienterr.ClosePingTimeout(),
		"slow":                      clienterr.CloseSlowConsumer(),
		"access lost":               clienterr.CloseAccessLost(),
		"done":                      clienterr.CloseNormal(),
		"operator":                  clienterr.CloseByOperator(),
		"kicked":                    clienterr.CloseKicked("a" + long),
		"kicked with invalid UTF-8": clienterr.CloseKicked("\xff\xfe" + long),
		"link ended":                clienterr.CloseCalloutConnEnded("-ERR 'User Authentication Expired'", true),
		"connect timeout":           clienterr.CloseConnectTimeout(),
		"denied":                    clienterr.CloseDenied(long),
		"long CONNECT":              clienterr.CloseConnectTooLong(1 << 20),
		"protocol":                  clienterr.CloseProtocol(errors.New(long)),
		"too large":                 clienterr.CloseTooLarge(natsproto.ErrPayloadTooLarge, 1<<20),
		"not UTF-8":                 clienterr.CloseNotUTF8(),
		"long frame":                clienterr.CloseFrameTooLong(1 << 40),
		"too fast":                  clienterr.CloseOverLimit(limit.Result{Name: limit.Operations, Limit: 1_000_000}),
		"too many frames":           clienterr.CloseOverLimit(limit.Result{Name: limit.Frames, Limit: 1_000_000}),
		"failed logins":             clienterr.CloseLimited(clienterr.ReasonLimited(limitResult(limit.FailedLogins)), 60),
		"connections":               clienterr.CloseLimited(clienterr.ReasonLimited(limitResult(limit.ConnectionsPerUser)), 60),
	} {
		sent := c.TaggedReason()
		if len(sent) > maxReasonBytes || !utf8.ValidString(sent) {
			t.Errorf("%s: %q has %d bytes, want valid UTF-8 of at most %d", name, sent, len(sent), maxReasonBytes)
		}
		if !strings.HasPrefix(sent, c.Reason) && c.ErrorCode != "kicked" {
			t.Errorf("%s: %q was shortened", name, sent)
		}
		if name != "done" && (c.Reason == "" || c.ErrorCode.Retry() == "") {
			t.Errorf("%s: no reason or no retry policy", name)
		}
	}
}

// subscriptionPattern is how clients identify the rejected subscription, as in errors.ts of
// nats.js 3.
var subscriptionPattern = regexp.MustCompile(`(?s)^Permissions Violation for Subscription to "(\S+)"(?: using queue "(\S+)")?`)

func TestSubTextIdentifiesSubscription(t *testing.T) {
	for _, r := range []clienterr.Refusal{
		{},
		clienterr.ByLimit(limitResult(limit.Categories)),
		clienterr.ByLimit(limitResult(limit.Subscriptions)),
		clienterr.ByLimit(limitResult(limit.SubscriptionChanges)),
		clienterr.ByLimit(limitResult(limit.GrantChanges)),
		clienterr.GrantFull(100),
		clienterr.TooManyGroups(10),
		clienterr.LostAccess("c1"),
		{Reason: status.NotTheirs("c1")},
		{Reason: clienterr.ReasonUpstreamFull},
	} {
		for _, queue := range []string{"", "workers"} {
			text := clienterr.SubText("status.c1.engine", queue, r.Reason)
			found := subscriptionPattern.FindStringSubmatch(text)
			if found == nil || found[1] != "status.c1.engine" || found[2] != queue {
				t.Errorf("%q does not name the subscription", text)
			}
			if strings.Count(text, `Subscription to "`) != 1 || strings.Count(text, `using queue "`) != len(found[2])/len("workers") {
				t.Errorf("%q names more than one subscription", text)
			}
			if r.Reason != "" && !strings.HasSuffix(text, ": "+r.Reason) {
				t.Errorf("%q does not end with the reason", text)
			}
		}
	}
}

func TestEveryLimitMessageMapsToItsCode(t *testing.T) {
	for _, s := range limit.Settings() {
		for _, v := range []limit.Result{limitResult(s.Name), {Name: s.Name, Wanted: 1}, {Name: s.Name, Copies: true}} {
			r := clienterr.ByLimit(v)
			if clienterr.CodeOf(r.Reason) != clienterr.Code(s.Code) || strings.Contains(r.Reason, "$") || r.Limit != s.Name || !r.IsRefused() {
				t.Errorf("%s: %+v has the code %q", s.Name, r, clienterr.CodeOf(r.Reason))
			}
			if c := clienterr.CloseOverLimit(v); !strings.HasPrefix(c.TaggedReason(), c.Reason+" ["+s.Code) {
				t.Errorf("%s: the close frame cuts %q short", s.Name, c.Reason)
			}
		}
	}
}

// A closed callout connection counts as a kick only if its server is still running and sent no
// error.
func TestCalloutConnCloseIsKickOnlyWithoutError(t *testing.T) {
	for _, c := range []struct {
		name          string
		lastErr       string
		serverRunning bool
		want          clienterr.CloseReason
	}{
		{"server has stopped", "", false, clienterr.CloseTransient(clienterr.ReasonUnavailable)},
		{"no error", "", true, clienterr.CloseByOperator()},
		{"grant expired", "-ERR 'User Authentication Expired'", true, clienterr.CloseExpired()},
		{"other error", "-ERR 'Stale Connection'", true, clienterr.CloseTransient(clienterr.ReasonUnavailable)},
	} {
		got := clienterr.CloseCalloutConnEnded(c.lastErr, c.serverRunning)
		if got.Code != c.want.Code || got.Reason != c.want.Reason || got.Kind != c.want.Kind {
			t.Errorf("%s: %+v, want %+v", c.name, got, c.want)
		}
	}
}
