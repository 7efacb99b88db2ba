package adminservice

import (
	"encoding/json"
	"errors"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
)

// sessionCursor is the "after" field of an admin.session.list request: an object with a session
// number for each node. It also accepts the single-node forms, which are the last session's
// number or ID.
type sessionCursor struct {
	byNode map[string]uint64
	number uint64
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *sessionCursor) UnmarshalJSON(data []byte) error {
	var id session.ID
	switch {
	case json.Unmarshal(data, &c.byNode) == nil, json.Unmarshal(data, &c.number) == nil:
	case json.Unmarshal(data, &id) == nil:
		c.number = id.Number
	default:
		return errors.New(`field "after" must be an object such as {"n1":5}, a session id or a session number`)
	}
	return nil
}

// perNode returns, for each node, the number of the last session listed.
func (c sessionCursor) perNode(f *clusteradmin.Fleet) map[string]uint64 {
	if c.number == 0 {
		return c.byNode
	}
	after := map[string]uint64{}
	for _, name := range f.Names() {
		after[name] = c.number
	}
	return after
}
