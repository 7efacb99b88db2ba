package natsconf_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/store/natsconf"
)

func TestOnlyStatusAndPresencePermissionsGainFullWildcard(t *testing.T) {
	opts, vars := defaults(t)
	for _, c := range []struct {
		account, allow string
		added, denied  []string
	}{
		{"STATUS", "status.*.*", []string{"status.*.>"}, nil},
		{"STATUS", "status.c1.* workers", []string{"status.c1.> workers"}, nil},
		{"STATUS", "presence.*", []string{"presence.>"}, []string{"presence.node.*"}},
		{"STATUS", "presence.>", nil, nil},
		{"STATUS", "status.*.engine", nil, nil},
		{"STATUS", "orders.*", nil, nil},
		{"OPS", "status.c1.*", []string{"status.c1.>"}, nil}, // it imports the statuses
		{"MINE", "status.eu.*", nil, nil},
		{"MINE", "presence.*", nil, nil},
	} {
		opts.Text = fmt.Appendf(nil, `accounts { %s { users: [ { user: bob, password: x, permissions: { subscribe: { allow: [%q] } } } ] } }`, c.account, c.allow)
		config, err := natsconf.Parse(opts, vars)
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		got := config.Server.Users[0].Permissions.Subscribe
		if !slices.Equal(got.Allow, append([]string{c.allow}, c.added...)) || !slices.Equal(got.Deny, c.denied) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
