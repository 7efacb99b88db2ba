package intake

import (
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// RefuseAll rejects every status published through the node with status.ErrUnavailable, until
// nc is closed. Only broadcaster.RefuseAll still uses it. reason returns the start of the
// error text, such as "this server is starting". nc needs the same permissions as for New.
func RefuseAll(nc *nats.Conn, node string, reason func() string) error {
	_, err := nc.Subscribe(status.SubmitSubjects(node), func(m *nats.Msg) {
		if isAllowedReplySubject(m.Reply) {
			_ = nc.Publish(m.Reply, unavailable(reason()).Response())
		}
	})
	if err != nil {
		return fmt.Errorf("broadcaster: subscribe to submissions: %w", err)
	}
	return nc.Flush()
}
