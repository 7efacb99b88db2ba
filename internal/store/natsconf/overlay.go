package natsconf

import (
	"bytes"
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/statuswire/statuswire"
	"github.com/statuswire/statuswire/internal/platform/conffile"
)

// The nats.conf of each release. They never change: an operator's changes to a copy are
// found by comparing it with its original (ADR 0030).
var (
	//go:embed released/eef58af.conf
	releasedEEF58AF []byte
	//go:embed released/3b1b47a.conf
	released3B1B47A []byte
	//go:embed released/db59649.conf
	releasedDB59649 []byte
	//go:embed released/59c6670.conf
	released59C6670 []byte
	//go:embed released/5a9b1c9.conf
	released5A9B1C9 []byte
	//go:embed released/118e086e.conf
	released118E086E []byte
	//go:embed released/0bd1ad42.conf
	released0BD1AD42 []byte
	//go:embed released/01cf7da5.conf
	released01CF7DA5 []byte
)

// original is a file that an operator may have copied.
type original struct {
	release string // empty for the built-in file
	tree    func() *conffile.Node
	// upgrade rewrites a copy, or the original itself, for the current accounts and subjects.
	upgrade func(*upgrader)
}

var builtIn = parseOnce(statuswire.DefaultNATSConfig())

// originals lists the newest first. The first wins a tie, so a release whose file equals the
// built-in one causes no warning.
var originals = []original{
	{tree: builtIn},
	{release: "0.8", tree: parseOnce(released01CF7DA5)},
	{release: "0.7", tree: parseOnce(released0BD1AD42)},
	{release: "0.6", tree: parseOnce(released118E086E)},
	{release: "0.5", tree: parseOnce(released5A9B1C9)},
	{release: "0.4", tree: parseOnce(released59C6670)},
	{release: "0.3", tree: parseOnce(releasedDB59649)},
	{release: "0.2", tree: parseOnce(released3B1B47A)},
	{release: "0.1", tree: parseOnce(releasedEEF58AF), upgrade: (*upgrader).fromEEF58AF},
}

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
	if !isCopy(file) {
		splitListen(base, file)
		merged := merge("", base, nil, file)
		addToAuthUsers(merged, file)
		return merged, nil
	}

	from := nearestOriginal(file)
	copied := withoutPlaces(from.tree())
	if from.upgrade != nil {
		if err := upgrade(from, copied, file, opts); err != nil {
			return nil, err
		}
	}
	if from.release != "" {
		opts.Logger.Warn("nats.conf is a full copy from an earlier release: your changes apply, and the built-in configuration supersedes the rest",
			"file", opts.Name, "release", from.release, "advice", "keep only your own lines; statuswire check --print shows the result")
	}
	keepDefaults(copied, file)
	return merge("", base, copied, file), nil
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

// isCopy reports whether the file is a full configuration. Each release required a user for
// each of its components, at least 11; an overlay has no reason to name more than a few.
func isCopy(file *conffile.Node) bool {
	const minComponentUsers = 8
	n := 0
	for _, p := range Components() {
		if _, user := findUser(file, p.Variable()); user != nil {
			n++
		}
	}
	return n >= minComponentUsers
}

// findUser returns the user whose key is the variable, and its account's name.
func findUser(root *conffile.Node, variable string) (string, *conffile.Node) {
	for name, account := range root.Get("accounts").Block() {
		for _, user := range account.Get("users").List() {
			if user.Get("nkey").Value() == conffile.Variable(variable) {
				return name, user
			}
		}
	}
	return "", nil
}

// nearestOriginal returns the original that differs from the copy in the fewest values.
func nearestOriginal(file *conffile.Node) original {
	fileValues := map[string]bool{}
	flatten(file, "", fileValues)
	nearest := originals[0]
	fewest := -1
	for _, o := range originals {
		originalValues := map[string]bool{}
		flatten(o.tree(), "", originalValues)
		differences := len(fileValues) + len(originalValues)
		for value := range originalValues {
			if fileValues[value] {
				differences -= 2
			}
		}
		if fewest < 0 || differences < fewest {
			nearest = o
			fewest = differences
		}
	}
	return nearest
}

// flatten collects each value with the path that leads to it.
func flatten(n *conffile.Node, path string, into map[string]bool) {
	for key, inner := range n.Block() {
		flatten(inner, path+"/"+key, into)
	}
	for _, inner := range n.List() {
		flatten(inner, path+"/"+identity(inner), into)
	}
	if n.Block() == nil && n.List() == nil {
		into[fmt.Sprint(path, "=", n.Data)] = true
	}
}

// keepDefaults makes the settings that a copy lacks fall back to the built-in ones, as in an
// overlay. Omitting listen or max_memory_store lifted a restriction, and still does.
func keepDefaults(copied, file *conffile.Node) {
	for _, path := range [][]string{nil, {"jetstream"}, {"authorization"}} {
		block := copied.Get(path...).Block()
		for key := range block {
			if file.Get(path...).Get(key) == nil && key != "listen" && key != "max_memory_store" {
				delete(block, key)
			}
		}
	}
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
