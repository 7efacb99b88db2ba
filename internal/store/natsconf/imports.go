package natsconf

import "github.com/statuswire/statuswire/internal/platform/conffile"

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
