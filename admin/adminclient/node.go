package adminclient

import (
	"context"

	"github.com/statuswire/statuswire/admin"
)

// RemoveNode has the cluster forget a node that is gone for good.
func (c *Client) RemoveNode(ctx context.Context, name string) error {
	var reply admin.NodeRequest
	return c.caller.Call(ctx, "node.remove", admin.NodeRequest{Name: name}, &reply)
}
