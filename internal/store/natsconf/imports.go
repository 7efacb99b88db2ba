package natsconf

import (
	"github.com/statuswire/statuswire/internal/platform/conffile"
	"github.com/statuswire/statuswire/internal/store/warmup"
)

// adminImportSubject is the subject by which the operators' account imports the admin service.
const adminImportSubject = "admin.>"

// checkAdminImportShared requires the admin import to reveal which node an operator is
// connected to. All nodes receive a request, but only that one replies, because any other may
// be stalled.
func (c *checker) checkAdminImportShared() {
	if !clustered(c.server) {
		return
	}
	i := c.findImport(AccountStatus, adminImportSubject)
	if i != nil && i.Get("share").Value() != true {
		c.errorf(operatorsImports(), "in a cluster the import of %q needs share: true, which identifies the node that received the request: { service: { account: %s, subject: %q }, share: true }",
			adminImportSubject, AccountStatus, adminImportSubject)
	}
}

// WarmupAccounts returns the accounts that reply to other accounts, to each of which
// ComponentWarmup sends the first request.
func WarmupAccounts() []string { return []string{AccountStatus, AccountState, AccountSystem} }

// checkWarmupImports requires an import for each warm-up request. Without it the request goes
// nowhere, and early replies can be lost silently.
func (c *checker) checkWarmupImports() {
	if !c.hasAccount(AccountOperators) {
		return // already reported by checkAccounts
	}
	for _, account := range WarmupAccounts() {
		if subject := warmup.Subject(account); c.findImport(account, subject) == nil {
			c.errorf(operatorsImports(), "account %s needs the import { service: { account: %s, subject: %q } }: without it the replies to the first requests can be lost",
				AccountOperators, account, subject)
		}
	}
}

// findImport returns the operators' import of a subject from an account, or nil.
func (c *checker) findImport(account, subject string) *conffile.Node {
	for _, i := range c.raw.Get(operatorsImports()...).List() {
		if i.Get("service", "subject").Text() == subject && i.Get("service", "account").Text() == account {
			return i
		}
	}
	return nil
}

func operatorsImports() []string { return keyPath("accounts", AccountOperators, "imports") }
