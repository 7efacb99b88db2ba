//go:build integration

package gateway_test

import (
	"fmt"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestIdleGrantsAreLimitedBySize(t *testing.T) {
	t.Parallel()
	for name, bounds := range map[string]access.IdleOptions{
		"of all":   {Bytes: 8 << 10},
		"per user": {BytesPerUser: 8 << 10},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFixture(t, gateway.Options{Idle: bounds})
			r.addConversations("alice", 60)
			for i := range 4 {
				b := r.login(fmt.Sprintf("alice/%d", i))
				for c := range 50 {
					b.sub(fmt.Sprintf("presence.c%d", c), fmt.Sprint(c))
				}
				testkit.Must(t, b.conn.Close())
				testkit.Eventually(t, "the socket is closed", func() bool { return r.gateway.Stats().Sockets == 0 })
				if st := r.gateway.Stats(); st.IdleBytes > 8<<10 || st.IdleGrants == 0 {
					t.Fatalf("%d grants of %d bytes are kept", st.IdleGrants, st.IdleBytes)
				}
			}
			if st := r.gateway.Stats(); st.Credentials != st.IdleGrants || st.Credentials > 3 {
				t.Fatalf("%+v", st)
			}
		})
	}
}
