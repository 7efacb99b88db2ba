package natsconf

import (
	"cmp"
	"strings"

	"github.com/statuswire/statuswire/internal/platform/conffile"
)

// aliases maps the alternative spellings that nats-server 2.15.2 accepts to those of the
// built-in file, for each kind of block that is merged or checked.
var aliases = map[string]map[string]string{
	"server": {"net": "host", "system": "system_account", "ws": "websocket", "leaf": "leafnodes", "max_conn": "max_connections", "max_subs": "max_subscriptions"},
	"jetstream": {"sync": "sync_interval", "max_mem": "max_memory_store", "max_mem_store": "max_memory_store", "max_file": "max_file_store",
		"store": "store_dir", "storedir": "store_dir", "enable": "enabled"},
	"authorization": {"auth_hook": "auth_callout"},
	"auth_callout":  {"acc": "account", "users": "auth_users", "key": "xkey"},
	"account":       {"maps": "mappings"},
	"limits":        {"max_conn": "max_connections", "max_subs": "max_subscriptions"},
	"user":          {"username": "user", "pass": "password", "permission": "permissions", "authorization": "permissions"},
	"permissions":   {"pub": "publish", "import": "publish", "sub": "subscribe", "export": "subscribe", "publish_allow_responses": "allow_responses"},
	"export":        {"response_type": "response"},
}

// normalize converts each setting to one spelling and form, so that a file's setting matches
// the built-in one. Values of the wrong type are left for nats-server to report.
func normalize(root *conffile.Node) {
	normalizeKeys(root, "server")
	normalizeKeys(root.Get("jetstream"), "jetstream")
	for _, key := range []string{"cluster", "websocket", "leafnodes", "tls"} {
		normalizeKeys(root.Get(key), key)
		normalizeKeys(root.Get(key, "tls"), "tls")
	}
	normalizeKeys(root.Get("authorization"), "authorization")
	normalizeKeys(root.Get("authorization", "auth_callout"), "auth_callout")
	normalizeUsers(root.Get("authorization"))

	accounts := root.Get("accounts")
	if names := accounts.List(); names != nil {
		block := conffile.Block{}
		for _, name := range names {
			block[name.Text()] = name.With(conffile.Block{})
		}
		accounts.Data = block
	}
	for name, account := range accounts.Block() {
		if account.Referenced { // a variable, not an account
			delete(accounts.Block(), name)
		}
		normalizeAccount(account)
	}
}

func normalizeAccount(account *conffile.Node) {
	normalizeKeys(account, "account")
	normalizeKeys(account.Get("limits"), "limits")
	normalizePermissions(account.Get("default_permissions"))
	normalizeUsers(account)
	for _, export := range account.Get("exports").List() {
		normalizeKeys(export, "export")
	}
	for _, imported := range account.Get("imports").List() {
		normalizeKeys(imported, "import")
		normalizeKeys(sourceOf(imported), "source")
	}
}

func normalizeUsers(holder *conffile.Node) {
	for _, user := range holder.Get("users").List() {
		normalizeKeys(user, "user")
		normalizePermissions(user.Get("permissions"))
	}
}

// normalizePermissions expands publish: "a" to publish: { allow: ["a"] }.
func normalizePermissions(permissions *conffile.Node) {
	normalizeKeys(permissions, "permissions")
	for _, action := range actions {
		rule := permissions.Get(action)
		if rule.Text() != "" || rule.List() != nil {
			rule.Data = conffile.Block{"allow": rule.With(rule.Data)}
		}
		normalizeKeys(rule, "rule")
		for _, subjects := range rule.Block() {
			if subjects.Text() != "" {
				subjects.Data = conffile.List{subjects.With(subjects.Data)}
			}
		}
	}
}

// actions are the keys of a block of permissions that hold allow and deny lists.
var actions = []string{"publish", "subscribe"}

// normalizeKeys lower-cases the keys of a block and replaces aliases.
func normalizeKeys(n *conffile.Node, kind string) {
	block := n.Block()
	n.Rename(func(key string) string {
		if block[key].Referenced { // a variable such as $PORT
			return key
		}
		key = strings.ToLower(key)
		return cmp.Or(aliases[kind][key], key)
	})
}

// sourceOf returns the subject of an export, or the account and subject of an import.
func sourceOf(entry *conffile.Node) *conffile.Node {
	return cmp.Or(entry.Get("stream"), entry.Get("service"))
}
