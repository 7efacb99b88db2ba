package admin

import (
	"encoding/json"
	"errors"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
)

// sessionCursor is the field "after" of a request to admin.session.list. Besides the object
// with a number for each node, it accepts what programs for a single node send: the last
// session's number, or its id.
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

// perNode returns the number of the last listed session of each node.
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
