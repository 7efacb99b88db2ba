package natsconf

import (
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/conffile"
)

const supportedLink = `use external_nats { urls: ["nats://host:4222"] } in statuswire.conf (docs/how-to/connect-your-nats.md)`

// checkLeafNodes examines connections to another NATS system that an operator has written by hand.
func (c *checker) checkLeafNodes() {
	leaf := c.server.LeafNode
	for _, remote := range leaf.Remotes {
		c.warnAboutLeafAccount(remote.LocalAccount)
		receives := slices.ContainsFunc(c.intakeSubjects(remote.LocalAccount, nil), func(subject string) bool {
			return !slices.ContainsFunc(remote.DenyImports, func(denied string) bool { return server.SubjectMatchesFilter(subject, denied) })
		})
		switch {
		case receives && clustered(c.server):
			// Each node announces its interest without a queue group (nats-server 2.15.3).
			c.errorf(keyPath("leafnodes", "remotes"), "this remote lets another NATS system publish statuses, and every node that has it would store each of them again: remove it, and %s", supportedLink)
		case receives && c.opts.ExternalNATS:
			c.errorf(keyPath("leafnodes", "remotes"), "this remote lets another NATS system publish statuses, as external_nats in statuswire.conf does, so each would be stored twice: remove the remote")
		}
	}
	if leaf.Port != 0 {
		c.warnAboutLeafAccount(leaf.Account)
		for _, u := range leaf.Users {
			if u.Account != nil {
				c.warnAboutLeafAccount(u.Account.Name)
			}
		}
	}
}

// warnAboutLeafAccount warns if a leaf connection joins a built-in account. It is no user of that
// account, so no permissions apply to it.
func (c *checker) warnAboutLeafAccount(account string) {
	if builtIn().Get("accounts", account) != nil || account == AccountViewers {
		c.opts.Logger.Warn("a leaf node in nats.conf joins a built-in account and bypasses all permissions: the other system's users can reach everything in that account",
			"account", account, "advice", supportedLink)
	}
}

// intakeSubjects returns the subjects in an account on which a message becomes a status. visited
// holds the accounts whose imports led here.
func (c *checker) intakeSubjects(account string, visited []string) (subjects []string) {
	if account == AccountStatus || account == AccountLimited {
		return []string{publishedSubjects}
	}
	if slices.Contains(visited, account) {
		return nil
	}
	for _, imported := range c.raw.Get("accounts", account, "imports").List() {
		if c.leadsToIntake(imported.Get("service"), append(visited, account)) {
			subjects = append(subjects, localSubject(imported).Text())
		}
	}
	return subjects
}

// leadsToIntake reports whether the source of a service import covers a subject for statuses.
func (c *checker) leadsToIntake(source *conffile.Node, visited []string) bool {
	account := source.Get("account").Text()
	subject := source.Get("subject").Text()
	subjects := c.intakeSubjects(account, visited)
	if account == AccountStatus {
		subjects = append(subjects, "submit.>", "ingest.*.*")
	}
	return slices.ContainsFunc(subjects, func(s string) bool { return server.SubjectsCollide(s, subject) })
}
