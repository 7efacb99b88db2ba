package engine_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
)

// Concurrent first requests through an import can lose a reply while the server is still
// creating its reply subscription. That race is too rare to reproduce, so the test checks that
// the subscription exists once the engine has started.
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
				t.Errorf("%s: account %s has no reply subscription for imports", when, account)
			}
		}
	}
	check("after the start")
	if _, err := e.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	check("after a restart")
}
