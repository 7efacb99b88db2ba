//go:build compat

package compat

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/limit"
	"github.com/statuswire/statuswire/internal/metrics"
	"github.com/statuswire/statuswire/internal/natsproto"
	"github.com/statuswire/statuswire/internal/refusal"
	"github.com/statuswire/statuswire/status"
)

// wireMessage is one refusal or close as a client receives it.
type wireMessage struct {
	Line      string `json:"line,omitempty"` // the text of an -ERR
	CloseCode int    `json:"closeCode,omitempty"`
	Reason    string `json:"reason,omitempty"`  // of the close frame
	JSON      string `json:"json,omitempty"`    // a reply, an HTTP body or an SSE event
	Upgrade   bool   `json:"upgrade,omitempty"` // the JSON explains a failed upgrade
}

// messageSample is a message without its code, and as it is sent.
type messageSample struct{ plain, sent wireMessage }

// messageSamples returns every message of the gateway by name, built by the server's code.
func messageSamples(t *testing.T) map[string]messageSample {
	all := map[string]messageSample{}
	addJSON := func(name string, e *status.Error, retryAfter int, upgrade bool) {
		all["json: "+name] = messageSample{
			wireMessage{JSON: string(e.Response()), Upgrade: upgrade},
			wireMessage{JSON: string(refusal.JSON(e, retryAfter)), Upgrade: upgrade},
		}
	}
	tokens := tokenReasons(t)
	for name, r := range refusalSamples(t, tokens) {
		all["sub: "+name] = messageSample{
			wireMessage{Line: errText(refusal.SubText("status.c1.*", "q", r.Reason))},
			wireMessage{Line: errText(refusal.SubText("status.c1.*", "q", r.Tagged()))},
		}
		if c := refusal.CloseRefused(r.InWords()); r.Why != metrics.RefusalToken {
			addJSON(name, c.Wire, c.RetryAfter, false)
		}
	}
	for name, c := range closingSamples(tokens) {
		all["close: "+name] = messageSample{
			wireMessage{Line: errText(c.Err), CloseCode: int(c.Code), Reason: c.Reason},
			wireMessage{Line: errText(c.TaggedErr()), CloseCode: int(c.Code), Reason: c.TaggedReason()},
		}
		if c.Wire != nil {
			addJSON("close "+name, c.Wire, c.RetryAfter, false)
		}
	}
	upgrades := map[string]*refusal.Upgrade{
		"origin": refusal.UpgradeOrigin(), "starting": refusal.UpgradeStarting(),
		"stopping": refusal.UpgradeStopping(), "unavailable": refusal.UpgradeUnavailable(),
	}
	for _, name := range []limit.Name{limit.UpgradesPerAddress, limit.ConnectionsPerAddress, limit.Connections, limit.Handshakes, limit.Upgrades} {
		upgrades[string(name)] = refusal.UpgradeLimited(sampleVerdict(name))
	}
	classes := map[int]*status.Error{403: status.ErrOriginNotAllowed, 429: status.ErrLimited, 503: status.ErrUnavailable}
	for name, u := range upgrades {
		addJSON("upgrade "+name, classes[u.Code].Withf("%s", u.Text), u.RetryAfter, true)
	}
	return all
}

func sampleVerdict(name limit.Name) limit.Verdict {
	v := limit.Verdict{Name: name, Limit: 10, Used: 10, Wanted: 1}
	if name == limit.SubscriptionChanges || name == limit.GrantChanges || name == limit.FailedLogins {
		v.RetryAfter = 12 * time.Second
	}
	return v
}

func refusalSamples(t *testing.T, tokens map[string]string) map[string]refusal.Refusal {
	wildcard, copies := sampleVerdict(limit.Categories), sampleVerdict(limit.Subscriptions)
	wildcard.Wanted, copies.Copies = 2, true
	all := map[string]refusal.Refusal{
		"not granted":      {Why: metrics.RefusalPermission},
		"not served":       {Why: metrics.RefusalPermission, Reason: refusal.ReasonNotServed},
		"no category":      {Why: metrics.RefusalPermission, Reason: refusal.ReasonNoCategory},
		"long queue":       {Why: metrics.RefusalPermission, Reason: refusal.ReasonLongQueue},
		"not theirs":       {Why: metrics.RefusalConversation, Reason: status.NotTheirs("c1")},
		"lost access":      refusal.LostAccess("c1"),
		"wildcard":         refusal.By(wildcard),
		"copies":           refusal.By(copies),
		"grant full":       refusal.GrantFull(100),
		"groups":           refusal.ManyGroups(10),
		"requests":         {Why: metrics.RefusalRequests, Reason: refusal.ReasonTooManyRequests(64)},
		"unavailable":      {Why: metrics.RefusalUnavailable, Reason: refusal.ReasonUnavailable},
		"upstream full":    {Why: metrics.RefusalUnavailable, Reason: refusal.ReasonUpstreamFull},
		"upstream failure": {Why: metrics.RefusalUnavailable, Reason: refusal.ReasonUpstreamFails},
		"gap":              {Why: metrics.RefusalUnavailable, Reason: fanoutReason(t, "topic/mend.go")},
		"reset":            {Why: metrics.RefusalUnavailable, Reason: fanoutReason(t, "epoch.go")},
		"replay":           {Why: metrics.RefusalUnavailable, Reason: fanoutReason(t, "topic/replay.go")},
	}
	for _, name := range []limit.Name{limit.Categories, limit.Subscriptions, limit.SubscriptionChanges, limit.GrantChanges} {
		all[string(name)] = refusal.By(sampleVerdict(name))
	}
	for name, reason := range tokens {
		all[name] = refusal.Refusal{Why: metrics.RefusalToken, Reason: reason}
	}
	return all
}

func closingSamples(tokens map[string]string) map[string]refusal.Closing {
	_, badID := status.ParseConversationID("a [expired] b")
	all := map[string]refusal.Closing{
		"stopping":        refusal.CloseStopping(),
		"expired":         refusal.CloseExpired(),
		"dead":            refusal.CloseDead(),
		"slow":            refusal.CloseSlow(),
		"access lost":     refusal.CloseAccessLost(),
		"kicked":          refusal.CloseByOperator(),
		"unavailable":     refusal.ClosePassing(refusal.ReasonUnavailable),
		"connect timeout": refusal.CloseConnectTimeout(),
		"long CONNECT":    refusal.CloseLongConnect(4096),
		"operation":       refusal.CloseProtocol(natsproto.ErrUnknownOperation),
		"arguments":       refusal.CloseProtocol(fmt.Errorf("%w: PUB with a bad size", natsproto.ErrUnknownOperation)),
		"payload":         refusal.CloseTooLarge(natsproto.ErrPayloadTooLarge, 65536),
		"control line":    refusal.CloseTooLarge(natsproto.ErrControlLineTooLong, 4096),
		"long frame":      refusal.CloseLongFrame(1 << 20),
		"frame":           refusal.CloseFrame("unknown opcode 3"),
		"not UTF-8":       refusal.CloseNotUTF8(),
		"operations":      refusal.CloseTooFast(100),
		"frames":          refusal.CloseTooManyFrames(50),
		"failed logins":   refusal.CloseLimited(refusal.ReasonFailedLogins(sampleVerdict(limit.FailedLogins)), 12),
		"grant changes":   refusal.CloseLimited(refusal.By(sampleVerdict(limit.GrantChanges)).Reason, 12),
		"connections":     refusal.CloseLimited(refusal.ReasonUserConnections(sampleVerdict(limit.ConnectionsPerUser)), 5),
		"CONNECT first":   refusal.CloseDenied(refusal.ReasonConnectFirst),
		"CONNECT twice":   refusal.CloseDenied(refusal.ReasonConnectTwice),
		"not theirs":      refusal.CloseDenied(status.NotTheirs("c1")),
		"bad id":          refusal.CloseDenied(badID.Error()),
	}
	for name, reason := range tokens {
		all[name] = refusal.CloseDenied(reason)
	}
	return all
}

// tokenReasons returns why a token can be refused. Those of the verifier are read from
// its source, so that a new one is covered at once.
func tokenReasons(t *testing.T) map[string]string {
	reasons := map[string]string{
		"no token": refusal.ReasonNoToken, "no bearer": refusal.ReasonNoBearer, "token bytes": refusal.ReasonTokenBytes,
		"long token": refusal.ReasonTokenTooLong(4096), "revoked": refusal.ReasonRevoked, "other user": refusal.ReasonOtherUser,
		"blocked": refusal.ReasonBlocked("see [no_token]"), "external": "the authorization service refused this login",
	}
	tree, err := parser.ParseFile(token.NewFileSet(), "../../internal/identity/errors.go", nil, parser.SkipObjectResolution)
	must(t, err)
	name := ""
	for node := range ast.Preorder(tree) {
		switch n := node.(type) {
		case *ast.ValueSpec:
			name = n.Names[0].Name
		case *ast.KeyValueExpr:
			if text, ok := n.Value.(*ast.BasicLit); ok && fmt.Sprint(n.Key) == "Reason" {
				reasons[name], _ = strconv.Unquote(text.Value) // the parser has checked it
			}
		}
	}
	return reasons
}

// fanoutReason reads from a file of the fan-out why it ends a subscription.
func fanoutReason(t *testing.T, file string) string {
	source, err := os.ReadFile("../../internal/fanout/" + file)
	must(t, err)
	found := regexp.MustCompile(`Sprintf\("([^"]*%q[^"]*: subscribe again[^"]*)"`).FindSubmatch(source)
	if found == nil {
		t.Fatalf("%s no longer has a message for subscribers", file)
	}
	return fmt.Sprintf(string(found[1]), "status.c1.tool")
}

// errText is text as it arrives between the quotes of an -ERR.
func errText(text string) string {
	return strings.TrimSuffix(strings.TrimPrefix(string(natsproto.AppendErr(nil, text)), "-ERR '"), "'\r\n")
}
