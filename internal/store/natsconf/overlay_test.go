package natsconf_test

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/store/natsconf"
)

func TestOverlayExtendsBuiltInConfig(t *testing.T) {
	if o := parse(t, nil).Server; !o.JetStream || o.Port != 4222 {
		t.Errorf("an empty file: JetStream %v, port %d", o.JetStream, o.Port)
	}
	c := parse(t, []byte(`server_name: n1
cluster { name: c, listen: 127.0.0.1:6222, `+threeRoutes+` }
Port: 4333
MINE: { sub: "_INBOX.>" }
accounts {
  STATUS { users: [ { user: mine, password: "a\"b", permissions: $MINE } ] }
  OPS { users: [ { nkey: $VIEWER_KEY, permissions: { pub: { deny: "edge.*.*" } } } ] }
}`))
	if o := c.Server; o.Host != "127.0.0.1" || o.Port != 4333 || o.Users[0].Password != `a"b` || !slices.Contains(o.AuthCallout.AuthUsers, "mine") || c.Replicas() != 3 {
		t.Errorf("listen %s:%d, auth_users %v", o.Host, o.Port, o.AuthCallout.AuthUsers)
	}
	if _, p, err := c.Pattern("viewer"); err != nil || !p.Pub.Deny.Contains("edge.*.*") || !p.Pub.Allow.Contains("admin.why.viewer") {
		t.Errorf("viewer: %+v, %v", p, err)
	}
}

func TestOverlayMistakesAreExplained(t *testing.T) {
	opts, vars := defaults(t)
	for text, want := range map[string]string{
		`accounts { STATUS { users: { user: bob, password: x } } }`:                               "nats.conf:2: users must be a list",
		`accounts { MINE { imports: [ { stream: { account: STATUS, subject: "status.>" } } ] } }`: "add an export that covers this subject",
		`accounts { STATUS { users: [ { user: bob } ] } }`:                                        "has no password",
		`accounts { STATUS { users: [ { user: bob, password: x } ] } }`:                           `user=bob deny="['status.> browsers.>', 'presence.> browsers.>']"`,
		`accounts { MINE { users: [ { user: bob, password: “x” } ] } }`:                           "line=2 character=U+201C",
		"max_payload:\u00a02MB":             "line=2 character=U+00A0",
		`server_tags: ["“a”", '“b”'] # “c”`: "",
	} {
		var log strings.Builder
		opts.Text, opts.Logger = []byte("\n"+text), slog.New(slog.NewTextHandler(&log, nil))
		if _, err := natsconf.Parse(opts, vars); err != nil {
			log.WriteString(err.Error())
		}
		if got := log.String(); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestOperatorsCanImportConsumerRequestsForAllStreams(t *testing.T) {
	for _, subject := range []string{"$JS.ACK.>", "$JS.API.CONSUMER.DELETE.*.*", "$JS.API.CONSUMER.>"} {
		c := parse(t, []byte(`accounts {
  STATUS { exports: [ { service: "`+subject+`", accounts: [OPS] } ] }
  OPS { imports: [ { service: { account: STATUS, subject: "`+subject+`" } } ] }
}`))
		if err := c.CheckServer(); err != nil {
			t.Errorf("%s: %v", subject, err)
		}
	}
}

func TestWebSocketListenerLowersDefaultMaxPending(t *testing.T) {
	const websocket = "\nwebsocket { listen: 127.0.0.1:8443, no_tls: true }\n"
	for text, want := range map[string]int64{
		"debug: true": 64 << 20, websocket: 8 << 20, websocket + "max_pending: 64MB": 64 << 20, previousFile(t) + websocket: 64 << 20,
	} {
		opts, _ := defaults(t)
		opts.Text = []byte(text)
		if c, err := natsconf.Effective(opts); err != nil || c.Get("max_pending").Value() != want {
			t.Errorf("%.80q: max_pending %v, error %v; want %d", text, c.Get("max_pending").Value(), err, want)
		}
	}
}

func TestKeyThatMayRespondCannotPublishToItsInbox(t *testing.T) {
	for overlay, want := range map[string]bool{
		"": true,
		`accounts { STATUS { users: [ { nkey: $SERVICE_KEY, permissions: { allow_responses: true } } ] } }`: false,
	} {
		_, p, err := parse(t, []byte(overlay)).Pattern("service")
		if err != nil || p.Pub.Allow.Contains("_INBOX.cli.>") != want || !p.Pub.Allow.Contains("submit.*.*.*") {
			t.Errorf("%q: may publish to %v, %v", overlay, p.Pub.Allow, err)
		}
	}
}
