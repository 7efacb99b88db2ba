package engine_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

// Of forty commands that were the first to ask a new server, one waited in vain for its
// answer. That happens to one server in some hundred, so the test looks for the cause: once
// the engine has started, the subscription that was missing is there.
func TestImportReplySubscriptionsExistAfterStart(t *testing.T) {
	t.Parallel()
	e := enginetest.Start(t, enginetest.Options(t))
	check := func(when string) {
		t.Helper()
		for _, account := range []string{natsconf.AccountStatus, natsconf.AccountState, natsconf.AccountSystem} {
			report, err := e.Server().Subsz(&server.SubszOptions{Subscriptions: true, Account: account})
			if err != nil {
				t.Fatal(err)
			}
			if !slices.ContainsFunc(report.Subs, func(s server.SubDetail) bool { return strings.HasPrefix(s.Subject, "_R_.") }) {
				t.Errorf("%s nothing in %s hears the answers to other accounts", when, account)
			}
		}
	}
	check("after the start")
	if _, err := e.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	check("after a restart")
}
