package natsconf

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// publishedSubjects is the source of the subject mapping in the services' accounts.
const publishedSubjects = "status.*.*"

// Variables of nats.conf that hold the mapping destinations for a published status. Both route
// it to the intake on the service's own node, which keeps one service's statuses in order.
// A queue group would not prefer the local node (nats-server 2.15.2).
//
// The second also appends the conversation ID with one token per character, so that a
// permission can match an ID prefix. The server's split function handles only whole words, and
// drops those that begin with "--" (nats-server 2.15.2).
const (
	submitVariable        = "SUBMIT"
	submitLettersVariable = "SUBMIT_LETTERS"
)

// submitMappings returns the values of the mapping variables for a node.
func submitMappings(node string) map[string]string {
	submitted := "submit." + node + ".$1.$2"
	return map[string]string{
		submitVariable: submitted, submitLettersVariable: submitted + ".{{slicefromleft(1,1)}}",
		actVariable: runop.MappedActSubject(node, "$1", "$2"),
	}
}

// checkIngestion checks the mappings and permissions that take a status to the intake.
func (c *checker) checkIngestion() {
	c.checkMapping(AccountStatus, submitVariable)
	c.checkMapping(AccountLimited, submitLettersVariable)
	if u := c.user(limitedVariable); u != nil && u.Account != nil && u.Account.Name != AccountLimited {
		c.errorf(keyPath("accounts", u.Account.Name, "users"), "the user $%s must be in account %s, whose mapping enforces the conversation id prefix", limitedVariable, AccountLimited)
	}
	c.checkCanSubscribe(ComponentBroadcaster, status.AllSubmitSubjects, "it receives published statuses there")
	for _, u := range c.server.Nkeys {
		c.checkSubmissions(c.nameOf(u.Nkey), u.Account, u.Permissions)
	}
	for _, u := range c.server.Users {
		c.checkSubmissions(u.Username, u.Account, u.Permissions)
	}
}

// checkRequests checks the permissions that take a client's request to the edge.
func (c *checker) checkRequests() {
	const requests = "edge.*.*.*.*"
	if u := c.user(ComponentGateway.Variable()); u != nil && hasAllowLists(u.Permissions) && !slices.Contains(u.Permissions.Publish.Allow, requests) {
		c.errorf(keyPath("accounts", AccountStatus, "users"), "the user $%s must be allowed to publish %q: it forwards client requests there", ComponentGateway.Variable(), requests)
	}
	c.checkCanSubscribe(ComponentEdge, requests, "it receives client requests there")
}

func (c *checker) checkCanSubscribe(p Component, subjects, why string) {
	if u := c.user(p.Variable()); u != nil && hasAllowLists(u.Permissions) && !slices.Contains(u.Permissions.Subscribe.Allow, subjects) {
		c.errorf(keyPath("accounts", p.account(), "users"), "the user $%s must be allowed to subscribe to %q: %s", p.Variable(), subjects, why)
	}
}

func (c *checker) checkMapping(account, variable string) {
	if !c.hasAccount(account) {
		return
	}
	path := keyPath("accounts", account, "mappings", publishedSubjects)
	if mapped, _ := lookUp(c.raw, path...); mapped != c.vars[variable] {
		c.errorf(path, "account %s needs mappings: { %q: $%s }, which routes statuses to this node's broadcaster", account, publishedSubjects, variable)
	}
}

// checkSubmissions reports publish permissions in the old form without a node token, which
// match nothing.
func (c *checker) checkSubmissions(user string, account *server.Account, p *server.Permissions) {
	if account == nil || p == nil || p.Publish == nil {
		return
	}
	for _, subject := range p.Publish.Allow {
		tokens := strings.Split(subject, ".")
		if !lacksNodeToken(tokens) {
			continue
		}
		c.errorf(keyPath("accounts", account.Name, "users"), "the user %s may publish %q, which lacks the token for the receiving node: use %q", user, subject,
			fmt.Sprintf("submit.*.%s", strings.Join(tokens[1:], ".")))
	}
}

// lacksNodeToken reports whether a subject has the form "submit.A.B" or "submit.A.B.>".
func lacksNodeToken(tokens []string) bool {
	if len(tokens) == 4 && tokens[3] == ">" {
		tokens = tokens[:3]
	}
	return len(tokens) == 3 && tokens[0] == "submit" && tokens[1] != ">" && tokens[2] != ">"
}

// nameOf returns a public key's variable name in nats.conf, or the key itself if it has none.
func (c *checker) nameOf(public string) string {
	for name, value := range c.vars {
		if value == public {
			return "$" + name
		}
	}
	return public
}
