package natsconf

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/conffile"
)

// maxPendingLimit is the highest allowed max_pending, and the server's own default. It is the
// memory that one slow subscriber may use.
const maxPendingLimit = server.MAX_PENDING_SIZE

// checker collects the ways in which nats.conf violates Statuswire's requirements.
type checker struct {
	opts   Options
	server *server.Options
	raw    *conffile.Node
	vars   map[string]string
	errs   []*Error
}

// checkConfig verifies the settings that the components depend on. A file that nats-server
// accepts may still be insecure: for example, a user without an allow list may do anything.
func checkConfig(o *server.Options, raw *conffile.Node, opts Options, vars map[string]string) error {
	c := &checker{opts: opts, server: o, raw: raw, vars: vars}
	c.checkServer()
	c.checkCertificates()
	c.checkInternalLimits()
	c.checkFileStore()
	c.checkNode()
	c.checkCluster()
	c.checkWebSocket()
	c.checkLeafNodes()
	c.checkAccounts()
	c.checkCallout()
	for _, p := range Components() {
		c.checkComponent(p)
	}
	c.checkRoleTemplates()
	c.warnAboutUnlistedUsers()
	c.warnAboutClientGroups()
	c.warnAboutPasswordlessUsers()
	c.warnAboutReadableKeyFiles()
	c.warnAboutPlaintextPort()
	c.warnAboutLogSettings()
	return conffile.Join(c.errs)
}

// errorf records an error at the line of the deepest existing key on the path.
func (c *checker) errorf(path []string, format string, args ...any) {
	_, place := lookUp(c.raw, path...)
	c.errs = append(c.errs, place.Errorf(format, args...))
}

func keyPath(path ...string) []string { return path }

func (c *checker) checkServer() {
	if !c.server.ProxyProtocol {
		c.errorf(keyPath("proxy_protocol"), "proxy_protocol must be true: it passes client addresses to the NATS server")
	}
	if !c.server.NoFastProducerStall {
		c.errorf(keyPath("no_fast_producer_stall"), "no_fast_producer_stall must be true: otherwise a slow subscriber slows down publishers")
	}
	if p := c.server.MaxPending; p <= 0 || p > maxPendingLimit {
		c.errorf(keyPath("max_pending"), "max_pending must be between 1 byte and 64MB: it limits the memory used for one slow subscriber")
	}
	if c.server.SystemAccount != AccountSystem {
		c.errorf(keyPath("system_account"), "system_account must be %s", AccountSystem)
	}
}

// checkWebSocket rejects nats-server's own WebSocket listener unless it was explicitly allowed.
func (c *checker) checkWebSocket() {
	if block, _ := lookUp(c.raw, "websocket"); block != nil && !c.opts.NativeWebSocket {
		c.errorf(keyPath("websocket"), "websocket opens nats-server's own listener, which enforces none of the rate and connection limits in statuswire.conf, "+
			"gives no reason when it rejects a client, and replays nothing after a reconnect; "+
			"remove the block, or set native_websocket: true in statuswire.conf to allow it")
	}
}

func (c *checker) checkAccounts() {
	for _, name := range []string{AccountStatus, AccountState, AccountOperators, AccountAuth, AccountSystem} {
		if !c.hasAccount(name) {
			c.errorf(keyPath("accounts"), "account %s is missing: restore it, or keep only your own lines in this file", name)
		}
	}
	for _, name := range []string{AccountStatus, AccountState} {
		if enabled, _ := lookUp(c.raw, "accounts", name, "jetstream"); enabled == nil && c.hasAccount(name) {
			c.errorf(keyPath("accounts", name), "account %s needs jetstream: enabled", name)
		}
	}
	c.checkOperators()
	c.checkAdminImportShared()
	c.checkIngestion()
	c.checkRequests()
}

// checkOperators requires human users to be in an account where they cannot direct replies from
// JetStream or a component to other subjects, and allows only internal components in STATE and
// SYS.
func (c *checker) checkOperators() {
	if enabled, _ := lookUp(c.raw, "accounts", AccountOperators, "jetstream"); enabled != nil {
		c.errorf(keyPath("accounts", AccountOperators, "jetstream"), "account %s must not have JetStream: it would send replies to any subject that a requester names in that account", AccountOperators)
	}
	humanKeys := []string{"OPERATOR_KEY", viewerVariable, managerVariable, "SYSTEM_KEY"}
	for _, name := range humanKeys {
		if u := c.user(name); u != nil && u.Account != nil && u.Account.Name != AccountOperators {
			c.errorf(keyPath("accounts", u.Account.Name, "users"), "the user $%s must be in account %s, which reaches the other accounts through imports", name, AccountOperators)
		}
	}
	builtInKeys := map[string]bool{}
	for _, p := range Components() {
		builtInKeys[c.vars[p.Variable()]] = true
	}
	for _, name := range humanKeys {
		builtInKeys[c.vars[name]] = true
	}
	checkUser := func(name string, a *server.Account) {
		if a != nil && (a.Name == AccountState || a.Name == AccountSystem) {
			c.errorf(keyPath("accounts", a.Name, "users"), "the user %s must not be in account %s, which holds internal data that clients must not access: move it to %s or %s",
				name, a.Name, AccountStatus, AccountOperators)
		}
	}
	for _, u := range c.server.Users {
		checkUser(u.Username, u.Account)
	}
	for _, u := range c.server.Nkeys {
		if !builtInKeys[u.Nkey] {
			checkUser(u.Nkey, u.Account)
		}
	}
}

func (c *checker) hasAccount(name string) bool {
	return slices.ContainsFunc(c.server.Accounts, func(a *server.Account) bool { return a.Name == name })
}

func (c *checker) checkCallout() {
	ac := c.server.AuthCallout
	if ac == nil {
		c.errorf(keyPath("authorization"), "authorization { auth_callout { issuer: $ISSUER_KEY, account: %s, auth_users: […] } } is missing: it is required to authorize clients", AccountAuth)
		return
	}
	path := func(key string) []string { return keyPath("authorization", "auth_callout", key) }
	if ac.Issuer != c.vars["ISSUER_KEY"] && !c.opts.ExternalCallout {
		c.errorf(path("issuer"), "the issuer must be $ISSUER_KEY")
	}
	if ac.Account != AccountAuth {
		c.errorf(path("account"), "the account of auth_callout must be %s", AccountAuth)
	}
	if c.opts.ExternalCallout {
		c.checkExternalCallout()
	}
	if ac.XKey != "" && ac.XKey != c.vars["SEAL_KEY"] {
		c.errorf(path("xkey"), "the xkey must be $SEAL_KEY, or absent")
	}
	if c.user("SYSTEM_KEY") != nil {
		c.checkAuthUser("SYSTEM_KEY")
	}
}

// checkExternalCallout requires a user for the external callout service, and that Statuswire
// can read its replies.
func (c *checker) checkExternalCallout() {
	if c.server.AuthCallout.XKey != "" {
		c.errorf(keyPath("authorization", "auth_callout", "xkey"), "with callout { external: true } the service's replies must not be encrypted, because Statuswire reads the user JWTs in them: remove the xkey")
	}
	users := keyPath("accounts", AccountAuth, "users")
	if u := c.user(ComponentCallout.Variable()); u != nil && hasAllowLists(u.Permissions) && !slices.Contains(u.Permissions.Subscribe.Allow, CalloutReplySubjects) {
		c.errorf(users, "with callout { external: true } the user $%s must be allowed to subscribe to %q: Statuswire reads the user JWTs in the service's replies",
			ComponentCallout.Variable(), CalloutReplySubjects)
	}
	if !slices.ContainsFunc(c.server.Nkeys, c.isExternalCallout) && !slices.ContainsFunc(c.server.Users, func(u *server.User) bool { return inAuth(u.Account) }) {
		c.errorf(users, "with callout { external: true } account %s needs a user for the auth callout service, and auth_users must list it", AccountAuth)
	}
}

// CalloutReplySubjects matches the subjects on which the server receives callout replies
// (nats-server 2.15.2).
const CalloutReplySubjects = "$SYS._INBOX.>"

func (c *checker) isExternalCallout(u *server.NkeyUser) bool {
	return inAuth(u.Account) && u.Nkey != c.vars[ComponentCallout.Variable()]
}

func inAuth(a *server.Account) bool { return a != nil && a.Name == AccountAuth }

// checkAuthUser requires the variable to be listed in auth_users.
func (c *checker) checkAuthUser(name string) {
	if ac := c.server.AuthCallout; ac != nil && !slices.Contains(ac.AuthUsers, c.vars[name]) {
		c.errorf(keyPath("authorization", "auth_callout", "auth_users"), "auth_users must list $%s: otherwise its login goes to the auth callout, which denies it", name)
	}
}

func (c *checker) checkComponent(p Component) {
	account := p.account()
	if !c.hasAccount(account) {
		return // already reported by checkAccounts
	}
	users := keyPath("accounts", account, "users")
	u := c.user(p.Variable())
	if u == nil {
		c.errorf(users, "the user { nkey: $%s } is missing: restore it, or keep only your own lines in this file", p.Variable())
		return
	}
	if u.Account == nil || u.Account.Name != account {
		c.errorf(users, "the user $%s must be in account %s", p.Variable(), account)
	}
	if !hasAllowLists(u.Permissions) {
		c.errorf(users, "the user $%s needs an allow list for publish and for subscribe: without one it has unrestricted access", p.Variable())
	}
	c.checkAuthUser(p.Variable())
}

func hasAllowLists(p *server.Permissions) bool {
	if p == nil || p.Publish == nil || p.Subscribe == nil {
		return false
	}
	return p.Publish.Allow != nil && p.Subscribe.Allow != nil
}

func (c *checker) user(variable string) *server.NkeyUser {
	for _, u := range c.server.Nkeys {
		if u.Nkey == c.vars[variable] {
			return u
		}
	}
	return nil
}

// warnAboutUnlistedUsers logs users that were added to an account but not to auth_users. That
// works only with a callout that knows them.
func (c *checker) warnAboutUnlistedUsers() {
	if c.server.AuthCallout == nil {
		return
	}
	var names []string
	for _, u := range c.server.Users {
		names = append(names, u.Username)
	}
	known := map[string]bool{}
	for _, key := range c.vars {
		known[key] = true
	}
	for _, u := range c.server.Nkeys {
		if !known[u.Nkey] {
			names = append(names, u.Nkey)
		}
	}
	for _, name := range names {
		if !slices.Contains(c.server.AuthCallout.AuthUsers, name) {
			c.opts.Logger.Warn("a user in nats.conf is not listed in auth_users, so the auth callout will deny its logins", "user", name)
		}
	}
}

// clientGroupDenyRule returns the deny rule that keeps other users out of clients' queue groups
// under a subject root.
func clientGroupDenyRule(root string) string { return root + ".> browsers.>" }

// warnAboutClientGroups logs users who could join a client queue group for statuses or
// presence, and so take some of its messages.
func (c *checker) warnAboutClientGroups() {
	own := []string{c.vars[ComponentFanout.Variable()], c.vars[ComponentPresence.Variable()]}
	for _, u := range c.server.Nkeys {
		if !slices.Contains(own, u.Nkey) {
			c.warnAboutClientGroup(u.Nkey, u.Permissions)
		}
	}
	for _, u := range c.server.Users {
		if u.Account != nil && (u.Account.Name == AccountStatus || u.Account.Name == AccountOperators) {
			c.warnAboutClientGroup(u.Username, u.Permissions)
		}
	}
}

func (c *checker) warnAboutClientGroup(user string, permissions *server.Permissions) {
	var subscribe server.SubjectPermission
	if permissions != nil && permissions.Subscribe != nil {
		subscribe = *permissions.Subscribe
	}
	var missing []string
	for _, root := range []string{"status", "presence"} {
		coversRoot := func(subject string) bool {
			first, _, _ := strings.Cut(subject, ".")
			return first == root || first == "*" || first == ">"
		}
		if line := clientGroupDenyRule(root); (subscribe.Allow == nil || slices.ContainsFunc(subscribe.Allow, coversRoot)) && !slices.Contains(subscribe.Deny, line) {
			missing = append(missing, "'"+line+"'")
		}
	}
	if len(missing) > 0 {
		c.opts.Logger.Warn("a user in nats.conf can join the queue groups of clients; add this deny list to its subscribe permissions",
			"user", user, "deny", "["+strings.Join(missing, ", ")+"]")
	}
}

// warnAboutPasswordlessUsers logs users who can log in with only their name.
func (c *checker) warnAboutPasswordlessUsers() {
	if c.server.TLSMap || c.server.AuthCallout == nil {
		return
	}
	for _, u := range c.server.Users {
		if u.Password == "" && slices.Contains(c.server.AuthCallout.AuthUsers, u.Username) {
			c.opts.Logger.Warn("a user in nats.conf has no password, so anyone who knows its name can log in; add a password or use an nkey", "user", u.Username)
		}
	}
}

// lookUp follows a key path through the configuration. It returns the value, or nil, and the
// location of the deepest key on the path that is not built in.
func lookUp(n *conffile.Node, path ...string) (any, conffile.Location) {
	place := n.Location
	for _, key := range path {
		if n = n.Get(key); n != nil && n.File != "" {
			place = n.Location
		}
	}
	return n.Value(), place
}

// warnAboutPlaintextPort warns if the NATS port, which carries all statuses, is exposed without
// TLS.
func (c *checker) warnAboutPlaintextPort() {
	host := c.server.Host
	ip := net.ParseIP(host)
	isLoopbackIP := ip != nil && ip.IsLoopback()
	if c.server.TLSConfig != nil || host == "localhost" || isLoopbackIP {
		return
	}
	c.opts.Logger.Warn("the NATS port is reachable from other hosts without TLS; listen on a loopback address, or add this to nats.conf",
		"listen", net.JoinHostPort(host, strconv.Itoa(c.server.Port)), "add", `tls { cert_file: "cert.pem", key_file: "key.pem" }`)
}

// warnAboutLogSettings warns that log destinations in nats.conf are ignored.
func (c *checker) warnAboutLogSettings() {
	if c.server.LogFile != "" || c.server.Syslog || c.server.RemoteSyslog != "" {
		c.opts.Logger.Warn("the log settings in nats.conf are ignored; all logs go to stderr, so collect and rotate them with your process supervisor")
	}
}
