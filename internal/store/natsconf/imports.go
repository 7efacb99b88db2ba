package natsconf

import (
	"github.com/statuswire/statuswire/internal/platform/conffile"
	"github.com/statuswire/statuswire/internal/store/warmup"
)

// askedOfAdmin is what the account of operators imports of the admin service.
const adminImportSubject = "admin.>"

// checkWhoAnswers wants the nodes of a cluster to know whom an operator is connected to:
// each hears what is asked, and that one answers. Any other may stand still at the time.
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

// Primed are the accounts that answer others, and that PartPrimer is the first to ask.
func WarmupAccounts() []string { return []string{AccountStatus, AccountState, AccountSystem} }

// checkPrimed wants the first request to have its way into each account. Without one it
// goes nowhere, and nothing would tell that answers can be lost.
func (c *checker) checkWarmupImports() {
	if !c.hasAccount(AccountOperators) {
		return // that is the fault
	}
	for _, account := range WarmupAccounts() {
		if subject := warmup.Subject(account); c.findImport(account, subject) == nil {
			c.errorf(operatorsImports(), "account %s needs the import { service: { account: %s, subject: %q } }: without it the replies to the first requests can be lost",
				AccountOperators, account, subject)
		}
	}
}

// imported is the import by which operators ask the subject of an account; nil without one.
func (c *checker) findImport(account, subject string) *conffile.Node {
	for _, i := range c.raw.Get(operatorsImports()...).List() {
		if i.Get("service", "subject").Text() == subject && i.Get("service", "account").Text() == account {
			return i
		}
	}
	return nil
}

func operatorsImports() []string { return keyPath("accounts", AccountOperators, "imports") }
