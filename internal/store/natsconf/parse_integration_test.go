//go:build integration

package natsconf_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/natsconf"
)

func TestConfigErrorsHaveFileAndLine(t *testing.T) {
	shipped := string(statuswire.DefaultNATSConfig())
	for _, c := range []struct {
		name string
		old  string // text in the built-in file to replace with new
		new  string
		at   string // text on the line of the expected error; "" skips the line check
		want string
	}{
		{"an unknown key at the top", "max_pending: 64MB", "max_pending: 64MB\nmax_pendng: 8MB", "max_pendng", `unknown field "max_pendng"`},
		{"an unknown key in an account", "jetstream: enabled", "jetstream: enabled, jetsteam: x", "jetsteam", `unknown field "jetsteam"`},
		{"an unknown key of a permission", `subscribe: { allow: ["_INBOX_gateway.>"] }`, `subscrib: { allow: ["_INBOX_gateway.>"] }`, "subscrib:", `"subscrib"`},
		{"an unknown variable", "$FANOUT_KEY, perm", "$FANUOT_KEY, perm", "$FANUOT_KEY, perm", "variable $FANUOT_KEY is neither in the environment nor one of $ADMIN_HTTP_KEY, $ADMIN_KEY"},
		{"an invalid subject", `"edge.*.*.*.*"] }`, `"edge..x"] }`, `"edge..x"`, "not a valid subject"},
		{"a wrong type", "proxy_protocol: true", "proxy_protocol: 7", "proxy_protocol: 7", "bool"},
		{"a bracket that is never closed", "\n  AUTH {", "\n  AUTH [", "", ""},
		{"a string that is never closed", `["edge.*.*.*.*"] }`, `["edge.*.*.*] }`, "", ""},
		{"a number out of range", "max_pending: 64MB", "max_pending: 99999999999999999999", "", "out of the range"},

		{"no JetStream", "sync_interval: 1s", "enabled: false", "jetstream {", "jetstream is not enabled"},
		{"no PROXY protocol", "proxy_protocol: true", "proxy_protocol: false", "proxy_protocol: false", "proxy_protocol must be true"},
		{"producers that stall", "no_fast_producer_stall: true", "no_fast_producer_stall: false", "no_fast_producer_stall: false", "no_fast_producer_stall must be true"},
		{"max_pending too high", "max_pending: 64MB", "max_pending: 1GB", "max_pending: 1GB", "max_pending must be between"},
		{"another system account", "system_account: SYS", "system_account: AUTH", "system_account: AUTH", "system_account must be SYS"},
		{"a cluster node without a name", "\nsystem_account: SYS", "\ncluster { name: c, listen: 127.0.0.1:-1 }\nsystem_account: SYS", "\ncluster {", "add server_name"},
		{"a name that is too long", "\nsystem_account: SYS", "\nserver_name: " + strings.Repeat("a.b", 40) + "\nsystem_account: SYS", "\nserver_name: ", "server_name is too long"},
		{"no mapping", `"status.*.*": $SUBMIT `, "", "\n    mappings: {", "needs mappings"},
		{"another mapping", "$SUBMIT }", `"ingest.$1.$2" }`, "ingest.$1.$2", "needs mappings"},
		{"a mapping that does not name the server", "$SUBMIT }", `"submit.$1.$2" }`, "submit.$1.$2", `needs mappings: { "status.*.*": $SUBMIT }`},
		{"a mapping that names another server", "$SUBMIT }", `"submit.n7.$1.$2" }`, "submit.n7.$1.$2", "needs mappings"},
		{"a service that may publish without the server", `"submit.*.*.*"`, `"submit.*.engine"`, "", `the user $SERVICE_KEY may publish "submit.*.engine", which lacks the token for the receiving node: use "submit.*.*.engine"`},
		{"limited services that may publish without the server", `publish: { allow: ["submit.*.*.*.>"]`, `publish: { allow: ["submit.*.*.>"]`, "", `the user $LIMITED_KEY may publish "submit.*.*.>", which lacks the token for the receiving node: use "submit.*.*.*.>"`},
		{"a broadcaster with too narrow a subscription", `"submit.>"`, `"submit.*.*"`, "", `$BROADCASTER_KEY must be allowed to subscribe to "submit.>"`},
		{"a gateway subject without the node token", `"edge.*.*.*.*"] }`, `"edge.*.*.*"] }`, "", `$GATEWAY_KEY must be allowed to publish "edge.*.*.*.*"`},
		{"an edge subject without the node token", `"edge.*.*.*.*", "$SRV`, `"edge.*.*.*", "$SRV`, "", `$EDGE_KEY must be allowed to subscribe to "edge.*.*.*.*"`},
		{"a mapping without the ID prefix tokens", "$SUBMIT_LETTERS }", "$SUBMIT }", "", `account LIMITED needs mappings`},
		{"limited services in STATUS", "nkey: $SERVICE_KEY", "nkey: $LIMITED_KEY", "", "the user $LIMITED_KEY must be in account LIMITED"},
		{"an account without JetStream", "jetstream: enabled", "", "\n  STATUS {", "needs jetstream: enabled"},
		{"a component without a user", "nkey: $FANOUT_KEY", "nkey: " + randomUserKey(t), "", "the user { nkey: $FANOUT_KEY } is missing"},
		{"a component without a publish allow list", `publish: { allow: ["edge.*.*.*.*"] }`, "", "", "$GATEWAY_KEY needs an allow list"},
		{"a component without a subscribe allow list", `subscribe: { allow: ["_INBOX_audit.>"] }`, "", "", "$AUDIT_KEY needs an allow list"},
		{"a component missing from auth_users", "$STATE_BACKUP_KEY, $CALLOUT_KEY", "$STATE_BACKUP_KEY", "auth_users: [", "auth_users must list $CALLOUT_KEY"},
		{"a service missing from auth_users", "$SERVICE_KEY, $OPERATOR_KEY, $VIEWER_KEY", "$OPERATOR_KEY, $VIEWER_KEY", "auth_users: [", "auth_users must list $SERVICE_KEY"},
		{"STATE without JetStream", "  STATE {\n    jetstream: enabled", "  STATE {", "  STATE {", "account STATE needs jetstream: enabled"},
		{"operators with JetStream", "  OPS {\n", "  OPS {\n    jetstream: enabled\n", "", "account OPS must not have JetStream"},
		{"the operator key in STATUS", "nkey: $SERVICE_KEY", "nkey: $OPERATOR_KEY", "", "the user $OPERATOR_KEY must be in account OPS"},
		{"the system key in STATUS", "nkey: $SERVICE_KEY", "nkey: $SYSTEM_KEY", "", "the user $SYSTEM_KEY must be in account OPS"},
		{"a component in the wrong account", "nkey: $PRESENCE_KEY", "nkey: $MARKS_KEY", "", "the user $MARKS_KEY must be in account STATE"},
		{"a client in STATE", "      { nkey: $DIRECTORY_KEY", "      { nkey: " + randomUserKey(t) + " }\n      { nkey: $DIRECTORY_KEY", "", "must not be in account STATE"},
		{"a client in the system account", "  SYS {\n    users: [\n", "  SYS {\n    users: [\n { user: ops, password: secret }\n", "", "the user ops must not be in account SYS"},
		{"an operator who can impersonate any key", `"admin.key.*.operator", "admin.why.operator"` + "\n", `"admin.>"` + "\n", "", "could impersonate any key"},
		{"another issuer", "issuer: $ISSUER_KEY", "issuer: ADXQUMSUUJZQZ2QXV7WVU7UVTK2WJPHQKYRBOCVKJXCUTVMLHT2YUPIR", "", ""},
		{"another callout account", "account: AUTH", "account: SYS", "    account: SYS", "must be AUTH"},
		{"a websocket block without native_websocket", "\nsystem_account: SYS", "\nwebsocket { listen: 127.0.0.1:8443, no_tls: true }\nsystem_account: SYS", "\nwebsocket {", "native_websocket"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if !strings.Contains(shipped, c.old) {
				t.Fatalf("nats.conf has no %q any more", c.old)
			}
			faulty := strings.Replace(shipped, c.old, c.new, 1)
			for _, moved := range []string{"$OPERATOR_KEY", "$SYSTEM_KEY", "$MARKS_KEY", "$LIMITED_KEY"} { // a key must not appear twice
				at := strings.LastIndex(faulty, "nkey: "+moved)
				if strings.Count(faulty, "nkey: "+moved) == 2 {
					faulty = faulty[:at] + "nkey: " + randomUserKey(t) + faulty[at+len("nkey: "+moved):]
				}
			}
			opts, vars := defaults(t)
			opts.Text, opts.Name = []byte(faulty), "etc/my.conf"
			_, err := natsconf.Parse(opts, vars)
			var confErr *natsconf.Error
			if !errors.As(err, &confErr) {
				t.Fatalf("got %v, want a *natsconf.Error", err)
			}
			if confErr.File != "etc/my.conf" || !strings.HasPrefix(err.Error(), "etc/my.conf:") {
				t.Errorf("error %q does not begin with the file", err)
			}
			if !strings.Contains(err.Error(), c.want) {
				t.Errorf("error %q, want one with %q", err, c.want)
			}
			if c.at != "" {
				text := strings.TrimPrefix(c.at, "\n")
				if want := lineOf(t, faulty, text); confErr.Line != want {
					t.Errorf("error %q on line %d, want %d", err, confErr.Line, want)
				}
			}
		})
	}
}

func randomUserKey(t *testing.T) string {
	t.Helper()
	set, err := keys.Load(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	public, err := set.Service.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	return public
}
