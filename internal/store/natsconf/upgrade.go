package natsconf

import (
	"log/slog"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/conffile"
)

// upgrader rewrites a configuration of an earlier release in place.
type upgrader struct {
	root     *conffile.Node
	original *conffile.Node // the unmodified released file
	node     string         // this server's name as a subject token
	log      *slog.Logger
}

// upgrade rewrites a copy and its original in the same way, so that they still differ only in
// the operator's changes.
func upgrade(from original, copied, file *conffile.Node, opts Options) error {
	name, err := serverName(file)
	if err != nil {
		return err
	}
	released := withoutPlaces(from.tree())
	from.upgrade(&upgrader{root: copied, original: released, node: nodeToken(name), log: slog.New(slog.DiscardHandler)})
	from.upgrade(&upgrader{root: file, original: released, node: nodeToken(name), log: opts.Logger})
	return nil
}

// fromEEF58AF applies ADR 0015, which split the account STATUS, and ADR 0021, which put the
// server's name into subjects.
func (u *upgrader) fromEEF58AF() {
	accounts := u.root.Get("accounts").Block()
	u.restrictRoles()
	for _, name := range accounts.Keys() {
		u.addServerToSubjects(accounts[name])
		u.moveAuditImports(name, accounts[name])
	}
	for _, name := range []string{AccountStatus, AccountSystem} {
		for _, user := range slices.Clone(accounts[name].Get("users").List()) {
			if to := u.newAccount(name, user); to != name {
				u.move("users", user, name, to)
			}
		}
	}
	for _, user := range accounts[AccountOperators].Get("users").List() {
		rewriteSubjects(user.Get("permissions", "publish"), asOperator)
	}
	for _, p := range Components() {
		_, user := findUser(u.root, p.Variable())
		if p != ComponentCallout {
			delete(user.Get("permissions").Block(), "allow_responses") // it would let the requester choose the reply subject
		}
	}
	u.exportAddedPermissions()
}

// restrictRoles restores the released allow lists of a role that has none. They are now
// required, because named keys inherit them.
func (u *upgrader) restrictRoles() {
	for _, role := range []string{"SERVICE_KEY", "OPERATOR_KEY"} {
		_, released := findUser(u.original, role)
		if _, user := findUser(u.root, role); user != nil {
			for _, action := range actions {
				if user.Get("permissions", action, "allow") == nil {
					blockAt(user, "permissions", action)["allow"] = released.Get("permissions", action, "allow").Clone()
					u.warn(user, "a role needs an allow list: the built-in one applies")
				}
			}
		}
	}
}

func (u *upgrader) addServerToSubjects(account *conffile.Node) {
	anyServer := func(subject string) []string { return []string{withServer(subject, "*")} }
	for _, action := range actions {
		rewriteSubjects(account.Get("default_permissions", action), anyServer)
		for _, user := range account.Get("users").List() {
			rewriteSubjects(user.Get("permissions", action), anyServer)
		}
	}
	rewrite := func(n *conffile.Node, server string) {
		if n.Text() != "" {
			n.Data = withServer(n.Text(), server)
		}
	}
	for _, export := range account.Get("exports").List() {
		rewrite(sourceOf(export), "*")
	}
	for _, imported := range account.Get("imports").List() {
		rewrite(sourceOf(imported).Get("subject"), u.node)
		rewrite(imported.Get("to"), u.node)
	}
	for _, destination := range account.Get("mappings").Block() {
		rewrite(destination, u.node)
		if destination.Text() == submitMappings(u.node)[submitVariable] {
			destination.Data = conffile.Variable(submitVariable)
		}
	}
}

// withServer turns submit.<conversation>.<category> into submit.<server>.<conversation>.<category>.
func withServer(subject, server string) string {
	if rest, ok := strings.CutPrefix(subject, "submit."); ok && rest != ">" {
		return "submit." + server + "." + rest
	}
	return subject
}

// moveAuditImports moves exports and imports of audit records from STATUS to STATE.
func (u *upgrader) moveAuditImports(name string, account *conffile.Node) {
	for _, export := range slices.Clone(account.Get("exports").List()) {
		if name == AccountStatus && strings.HasPrefix(export.Get("stream").Text(), "audit.") {
			u.move("exports", export, name, AccountState)
		}
	}
	for _, imported := range account.Get("imports").List() {
		from := imported.Get("stream", "account")
		if from.Text() == AccountStatus && strings.HasPrefix(imported.Get("stream", "subject").Text(), "audit.") {
			from.Data = AccountState
		}
	}
}

// newAccount returns the account in which a user of STATUS or SYS belongs now.
func (u *upgrader) newAccount(account string, user *conffile.Node) string {
	if variable, ok := user.Get("nkey").Value().(conffile.Variable); ok {
		if current, found := findUser(builtIn(), string(variable)); found != nil {
			return current
		}
	}
	if account == AccountSystem {
		for action, subjects := range map[string][]string{"publish": {"$SYS.>"}, "subscribe": {"$SYS.>", "_INBOX.>"}} {
			if user.Block() != nil && user.Get("permissions", action, "allow") == nil { // otherwise it could administer Statuswire
				blockAt(user, "permissions", action)["allow"] = listOf(user, subjects)
			}
		}
		u.warn(user, "clients are not allowed in account SYS: this user is now in OPS, where it can request the server's monitoring reports")
		return AccountOperators
	}
	publish := allowed(user, "publish")
	subscribe := allowed(user, "subscribe")
	subjects := slices.Concat(publish, subscribe)
	if !slices.ContainsFunc(subjects, needsOperators) {
		return account
	}
	publishesAnything := publish == nil && user.Get("permissions", "publish", "deny") == nil
	if publishesAnything || subscribe == nil || slices.ContainsFunc(subjects, needsStatus) {
		u.warn(user, "administration and the audit are now in account OPS, and this user stays in STATUS: add a second user to OPS for them")
		return account
	}
	u.warn(user, "administration and the audit are now in account OPS: this user was moved there")
	return AccountOperators
}

// needsOperators reports whether a subject is no longer available in the account STATUS.
func needsOperators(subject string) bool {
	tokens := strings.Split(subject, ".")
	switch tokens[0] {
	case "admin", "audit":
		return true
	case "$JS":
		return slices.Contains(tokens, "AUDIT") || slices.Contains(tokens, "KV_directory")
	}
	return false
}

// needsStatus reports whether a subject is unavailable in the account OPS.
func needsStatus(subject string) bool {
	root, _, _ := strings.Cut(subject, ".")
	return !strings.HasPrefix(root, "_INBOX") && !slices.Contains([]string{"admin", "audit", "status", "presence", "edge", "$JS", "$SRV", "$SYS"}, root)
}

// asOperator appends the operator's name to an admin subject.
func asOperator(subject string) []string {
	switch tokens := strings.Split(subject, "."); {
	case tokens[0] != "admin":
		return []string{subject}
	case subject == "admin.>":
		return []string{"admin.*.operator", "admin.*.*.operator"}
	default:
		return []string{strings.Replace(subject, ">", "*", 1) + ".operator"}
	}
}

// exportAddedPermissions keeps the subjects that an operator added to $OPERATOR_KEY working, by
// exporting them from the key's old account to OPS.
func (u *upgrader) exportAddedPermissions() {
	_, user := findUser(u.root, "OPERATOR_KEY")
	_, released := findUser(u.original, "OPERATOR_KEY")
	for action, kind := range map[string]string{"publish": "service", "subscribe": "stream"} {
		for _, entry := range user.Get("permissions", action, "allow").List() {
			subject := entry.Text()
			coversSubject := func(filter string) bool { return covers(withServer(filter, "*"), subject) }
			if slices.ContainsFunc(allowed(released, action), coversSubject) || strings.HasPrefix(subject, "_INBOX") {
				continue
			}
			if !u.canExport(kind, subject) {
				u.warn(entry, "$OPERATOR_KEY is now in account OPS, where this permission covers only what OPS imports")
				continue
			}
			from := AccountStatus
			if needsOperators(subject) {
				from = AccountState
			}
			u.add(from, "exports", entry.With(conffile.Block{kind: entry, "accounts": listOf(entry, []string{AccountOperators})}))
			u.add(AccountOperators, "imports", entry.With(conffile.Block{kind: entry.With(conffile.Block{"account": entry.With(from), "subject": entry})}))
		}
	}
}

// canExport returns false for a subject that overlaps an import of OPS, or with which an
// operator could publish statuses, create push consumers or write to a stream.
func (u *upgrader) canExport(kind, subject string) bool {
	taken := []string{"submit.>", "ingest.>", "marks.>", "audit.>", "$KV.>", "$SYS.>", "$JS.API.CONSUMER.>", "$JS.API.STREAM.CREATE.>", "$JS.API.STREAM.UPDATE.>"}
	for _, root := range []*conffile.Node{builtIn(), u.root} {
		for _, imported := range root.Get("accounts", AccountOperators, "imports").List() {
			taken = append(taken, imported.Get(kind, "subject").Text())
		}
	}
	return server.IsValidSubject(subject) && !slices.ContainsFunc(taken, func(other string) bool {
		return other != "" && server.SubjectsCollide(subject, other)
	})
}

// move moves an entry from one account's list to another's.
func (u *upgrader) move(list string, entry *conffile.Node, from, to string) {
	source := u.root.Get("accounts", from, list)
	source.Data = slices.DeleteFunc(source.List(), func(n *conffile.Node) bool { return n == entry })
	u.add(to, list, entry)
}

func (u *upgrader) add(account, list string, entry *conffile.Node) {
	block := blockAt(u.root, "accounts", account)
	block[list] = entry.With(append(block[list].List(), entry))
}

func (u *upgrader) warn(at *conffile.Node, text string) {
	u.log.Warn("a line in nats.conf has a different effect than in the release it was written for", "file", at.File, "line", at.Line, "now", text)
}

// blockAt returns the block at the path, creating what is missing.
func blockAt(n *conffile.Node, path ...string) conffile.Block {
	for _, key := range path {
		if n.Get(key).Block() == nil {
			n.Block()[key] = &conffile.Node{Location: n.Location, Data: conffile.Block{}}
		}
		n = n.Get(key)
	}
	return n.Block()
}

func listOf(at *conffile.Node, texts []string) *conffile.Node {
	list := conffile.List{}
	for _, text := range texts {
		list = append(list, &conffile.Node{Location: at.Location, Data: text})
	}
	return &conffile.Node{Location: at.Location, Data: list}
}

// allowed returns a user's allow list for publish or subscribe.
func allowed(user *conffile.Node, action string) []string {
	var subjects []string
	for _, entry := range user.Get("permissions", action, "allow").List() {
		subjects = append(subjects, entry.Text())
	}
	return subjects
}

// rewriteSubjects replaces each subject in the allow and deny lists of a rule.
func rewriteSubjects(rule *conffile.Node, replace func(string) []string) {
	for _, subjects := range rule.Block() {
		var list conffile.List
		for _, entry := range subjects.List() {
			if entry.Text() == "" {
				list = append(list, entry)
				continue
			}
			for _, subject := range replace(entry.Text()) {
				list = append(list, entry.With(subject))
			}
		}
		if list != nil {
			subjects.Data = list
		}
	}
}
