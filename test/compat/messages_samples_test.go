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

	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// wireMessage is an error or close message as a client receives it.
type wireMessage struct {
	Line      string `json:"line,omitempty"` // the text of an -ERR
	CloseCode int    `json:"closeCode,omitempty"`
	Reason    string `json:"reason,omitempty"`  // of the close frame
	JSON      string `json:"json,omitempty"`    // a reply, an HTTP body or an SSE event
	Upgrade   bool   `json:"upgrade,omitempty"` // the JSON explains a failed upgrade
}

// messageSample holds a message without its error code (plain) and with it (sent).
type messageSample struct{ plain, sent wireMessage }

// messageSamples returns every message of the gateway by name, built by the server's code.
func messageSamples(t *testing.T) map[string]messageSample {
	all := map[string]messageSample{}
	addJSON := func(name string, e *status.Error, retryAfter int, upgrade bool) {
		all["json: "+name] = messageSample{
			wireMessage{JSON: string(e.Response()), Upgrade: upgrade},
			wireMessage{JSON: string(clienterr.JSON(e, retryAfter)), Upgrade: upgrade},
		}
	}
	tokens := tokenReasons(t)
	for name, r := range refusalSamples(t, tokens) {
		all["sub: "+name] = messageSample{
			wireMessage{Line: errText(clienterr.SubText("status.c1.*", "q", r.Reason))},
			wireMessage{Line: errText(clienterr.SubText("status.c1.*", "q", r.Tagged()))},
		}
		c := clienterr.CloseRefused(r.WithDefaultReason())
		if r.Metric != metrics.RefusalToken {
			addJSON(name, c.HTTPError, c.RetryAfter, false)
		}
	}
	for name, c := range closingSamples(tokens) {
		all["close: "+name] = messageSample{
			wireMessage{Line: errText(c.Err), CloseCode: int(c.Code), Reason: c.Reason},
			wireMessage{Line: errText(c.TaggedErr()), CloseCode: int(c.Code), Reason: c.TaggedReason()},
		}
		if c.HTTPError != nil {
			addJSON("close "+name, c.HTTPError, c.RetryAfter, false)
		}
	}
	upgrades := map[string]*clienterr.UpgradeError{
		"origin": clienterr.UpgradeOrigin(), "starting": clienterr.UpgradeStarting(),
		"stopping": clienterr.UpgradeStopping(), "unavailable": clienterr.UpgradeUnavailable(),
	}
	for _, name := range []limit.Name{limit.UpgradesPerAddress, limit.ConnectionsPerAddress, limit.Connections, limit.Handshakes, limit.Upgrades} {
		upgrades[string(name)] = clienterr.UpgradeLimited(sampleLimitResult(name))
	}
	classes := map[int]*status.Error{403: status.ErrOriginNotAllowed, 429: status.ErrLimited, 503: status.ErrUnavailable}
	for name, u := range upgrades {
		addJSON("upgrade "+name, classes[u.Code].Withf("%s", u.Text), u.RetryAfter, true)
	}
	return all
}

func sampleLimitResult(name limit.Name) limit.Result {
	v := limit.Result{Name: name, Limit: 10, Used: 10, Wanted: 1}
	if name == limit.SubscriptionChanges || name == limit.GrantChanges || name == limit.FailedLogins {
		v.RetryAfter = 12 * time.Second
	}
	return v
}

func refusalSamples(t *testing.T, tokens map[string]string) map[string]clienterr.Refusal {
	wildcard, copies := sampleLimitResult(limit.Categories), sampleLimitResult(limit.Subscriptions)
	wildcard.Wanted, copies.Copies = 2, true
	all := map[string]clienterr.Refusal{
		"not granted":      {Metric: metrics.RefusalPermission},
		"not served":       {Metric: metrics.RefusalPermission, Reason: clienterr.ReasonNotServed},
		"no category":      {Metric: metrics.RefusalPermission, Reason: clienterr.ReasonInvalidCategory},
		"long queue":       {Metric: metrics.RefusalPermission, Reason: clienterr.ReasonQueueTooLong},
		"not theirs":       {Metric: metrics.RefusalConversation, Reason: status.NotTheirs("c1")},
		"lost access":      clienterr.LostAccess("c1"),
		"wildcard":         clienterr.ByLimit(wildcard),
		"copies":           clienterr.ByLimit(copies),
		"grant full":       clienterr.GrantFull(100),
		"groups":           clienterr.TooManyGroups(10),
		"requests":         {Metric: metrics.RefusalRequests, Reason: clienterr.ReasonTooManyRequests(64)},
		"unavailable":      {Metric: metrics.RefusalUnavailable, Reason: clienterr.ReasonUnavailable},
		"upstream full":    {Metric: metrics.RefusalUnavailable, Reason: clienterr.ReasonUpstreamFull},
		"upstream failure": {Metric: metrics.RefusalUnavailable, Reason: clienterr.ReasonUpstreamFailed},
		"gap":              {Metric: metrics.RefusalUnavailable, Reason: fanoutReason(t, "topic/repair.go")},
		"reset":            {Metric: metrics.RefusalUnavailable, Reason: fanoutReason(t, "epoch.go")},
		"replay":           {Metric: metrics.RefusalUnavailable, Reason: fanoutReason(t, "topic/replay.go")},
	}
	for _, name := range []limit.Name{limit.Categories, limit.Subscriptions, limit.SubscriptionChanges, limit.GrantChanges} {
		all[string(name)] = clienterr.ByLimit(sampleLimitResult(name))
	}
	for name, reason := range tokens {
		all[name] = clienterr.Refusal{Metric: metrics.RefusalToken, Reason: reason}
	}
	return all
}

func closingSamples(tokens map[string]string) map[string]clienterr.CloseReason {
	_, badID := status.ParseConversationID("a [expired] b")
	all := map[string]clienterr.CloseReason{
		"stopping":        clienterr.CloseStopping(),
		"expired":         clienterr.CloseExpired(),
		"dead":            clienterr.ClosePingTimeout(),
		"slow":            clienterr.CloseSlowConsumer(),
		"access lost":     clienterr.CloseAccessLost(),
		"kicked":          clienterr.CloseByOperator(),
		"unavailable":     clienterr.CloseTransient(clienterr.ReasonUnavailable),
		"connect timeout": clienterr.CloseConnectTimeout(),
		"long CONNECT":    clienterr.CloseConnectTooLong(4096),
		"operation":       clienterr.CloseProtocol(natsproto.ErrUnknownOperation),
		"arguments":       clienterr.CloseProtocol(fmt.Errorf("%w: PUB with a bad size", natsproto.ErrUnknownOperation)),
		"payload":         clienterr.CloseTooLarge(natsproto.ErrPayloadTooLarge, 65536),
		"control line":    clienterr.CloseTooLarge(natsproto.ErrControlLineTooLong, 4096),
		"long frame":      clienterr.CloseFrameTooLong(1 << 20),
		"frame":           clienterr.CloseInvalidFrame("unknown opcode 3"),
		"not UTF-8":       clienterr.CloseNotUTF8(),
		"operations":      clienterr.CloseOverLimit(limit.Result{Name: limit.Operations, Limit: 100}),
		"frames":          clienterr.CloseOverLimit(limit.Result{Name: limit.Frames, Limit: 50}),
		"failed logins":   clienterr.CloseLimited(clienterr.ReasonLimited(sampleLimitResult(limit.FailedLogins)), 12),
		"grant changes":   clienterr.CloseLimited(clienterr.ByLimit(sampleLimitResult(limit.GrantChanges)).Reason, 12),
		"connections":     clienterr.CloseLimited(clienterr.ReasonLimited(sampleLimitResult(limit.ConnectionsPerUser)), 5),
		"CONNECT first":   clienterr.CloseDenied(clienterr.ReasonConnectFirst),
		"CONNECT twice":   clienterr.CloseDenied(clienterr.ReasonConnectTwice),
		"not theirs":      clienterr.CloseDenied(status.NotTheirs("c1")),
		"bad id":          clienterr.CloseDenied(badID.Error()),
	}
	for name, reason := range tokens {
		all[name] = clienterr.CloseDenied(reason)
	}
	return all
}

// tokenReasons returns all reasons for rejecting a token. The verifier's reasons are read from
// its source, so that new ones are covered automatically.
func tokenReasons(t *testing.T) map[string]string {
	reasons := map[string]string{
		"no token": clienterr.ReasonNoToken, "no bearer": clienterr.ReasonNoBearer, "token bytes": clienterr.ReasonTokenInvalidBytes,
		"long token": clienterr.ReasonTokenTooLong(4096), "revoked": clienterr.ReasonRevoked, "other user": clienterr.ReasonOtherUser,
		"blocked": clienterr.ReasonBlocked("see [no_token]"), "external": "the authorization service refused this login",
	}
	tree, err := parser.ParseFile(token.NewFileSet(), "../../internal/auth/identity/errors.go", nil, parser.SkipObjectResolution)
	testkit.Must(t, err)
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

// fanoutReason extracts the reason for ending a subscription from a source file of the fan-out.
func fanoutReason(t *testing.T, file string) string {
	source, err := os.ReadFile("../../internal/delivery/fanout/" + file)
	testkit.Must(t, err)
	found := regexp.MustCompile(`Sprintf\("([^"]*%q[^"]*: subscribe again[^"]*)"`).FindSubmatch(source)
	if found == nil {
		t.Fatalf("%s no longer has a message for subscribers", file)
	}
	return fmt.Sprintf(string(found[1]), "status.c1.tool")
}

// errText returns text as it appears between the quotes of an -ERR.
func errText(text string) string {
	return strings.TrimSuffix(strings.TrimPrefix(string(natsproto.AppendErr(nil, text)), "-ERR '"), "'\r\n")
}
