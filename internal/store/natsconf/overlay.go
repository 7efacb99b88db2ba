package natsconf

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/platform/conffile"
)

var builtIn = parseOnce(statuswire.DefaultNATSConfig())

// parseOnce reads an embedded file on first use. The tree is shared and must not be changed.
func parseOnce(text []byte) func() *conffile.Node {
	return sync.OnceValue(func() *conffile.Node {
		tree, err := conffile.Parse(text, conffile.Options{Name: "built-in nats.conf", Variables: variableNames()})
		if err != nil {
			panic(fmt.Sprintf("natsconf: an embedded file is invalid: %v", err))
		}
		normalize(tree)
		return tree
	})
}

// withoutPlaces copies an embedded file without source locations, because errors in a merge
// must point at the operator's file.
func withoutPlaces(tree *conffile.Node) *conffile.Node {
	return tree.Map(func(n *conffile.Node) { n.Location = conffile.Location{} })
}

// Effective returns the built-in configuration with the file of opts applied to it. The
// program's variables are unresolved, and nothing but the syntax is checked.
func Effective(opts Options) (*conffile.Node, error) {
	merged, err := apply(opts)
	if err != nil {
		return nil, err
	}
	// The built-in max_pending absorbs the bursts of services, but is too much for each browser.
	if pending := merged.Get("max_pending"); pending != nil && pending.Line == 0 && merged.Get("websocket") != nil {
		pending.Data = int64(8 << 20)
	}
	return merged, addViewers(merged)
}

func apply(opts Options) (*conffile.Node, error) {
	if bytes.Equal(opts.Text, statuswire.DefaultNATSConfig()) { // nothing to parse or merge
		return builtIn().Map(func(n *conffile.Node) { n.File = opts.Name }), nil
	}
	file, err := conffile.Parse(opts.Text, conffile.Options{Name: opts.Name, Variables: variableNames(), Logger: opts.Logger})
	if err != nil {
		return nil, err
	}
	normalize(file)
	if err := checkUserLists(file); err != nil {
		return nil, err
	}
	base := withoutPlaces(builtIn())
	if on := file.Get("jetstream"); on.Value() == true || strings.HasPrefix(strings.ToLower(on.Text()), "enable") {
		on.Data = conffile.Block{}
	}
	warnAboutSimilarAccounts(opts, base, file)
	if isCopy(file) {
		return applyCopy(opts, base, file)
	}
	splitListen(base, file)
	merged := merge("", base, nil, file)
	addToAuthUsers(merged, file)
	return merged, nil
}

// checkUserLists reports a users value that is not a list. nats-server would report it without
// a line number.
func checkUserLists(file *conffile.Node) error {
	var errs []*Error
	for _, account := range file.Get("accounts").Block() {
		if users := account.Get("users"); users != nil && users.List() == nil {
			errs = append(errs, users.Errorf("users must be a list: write users: [ { … } ]"))
		}
	}
	return conffile.Join(errs)
}

// splitListen replaces the built-in listen with host and port if the file has one of those.
// nats-server would apply both forms, in random order.
func splitListen(base, file *conffile.Node) {
	if file.Get("host") == nil && file.Get("port") == nil {
		return
	}
	listen := base.Get("listen")
	delete(base.Block(), "listen")
	if host, port, err := splitAddress(listen.Text()); err == nil && file.Get("listen") == nil {
		base.Block()["host"] = listen.With(host)
		base.Block()["port"] = listen.With(int64(port))
	}
}

// addToAuthUsers adds the users of an overlay to auth_users, so that their logins bypass the
// callout.
func addToAuthUsers(merged, file *conffile.Node) {
	authUsers := merged.Get("authorization", "auth_callout", "auth_users")
	if authUsers.List() == nil {
		return
	}
	users := slices.Clone(file.Get("authorization", "users").List())
	accounts := file.Get("accounts").Block()
	for _, name := range accounts.Keys() {
		users = append(users, accounts[name].Get("users").List()...)
	}
	for _, user := range users {
		if name := userName(user); name != nil && !slices.ContainsFunc(authUsers.List(), name.Equal) {
			authUsers.Data = append(authUsers.List(), name)
		}
	}
}

// warnAboutSimilarAccounts logs accounts that differ from a built-in one only in letter case.
func warnAboutSimilarAccounts(opts Options, base, file *conffile.Node) {
	for name, account := range file.Get("accounts").Block() {
		if upper := strings.ToUpper(name); upper != name && base.Get("accounts", upper) != nil {
			opts.Logger.Warn("account names are case-sensitive: this is a separate account, not the built-in one",
				"file", account.File, "line", account.Line, "account", name, "built_in", upper)
		}
	}
}
