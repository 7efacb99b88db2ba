package adminclient

import (
	"context"

	"github.com/statuswire/statuswire/admin"
)

// RemoveNode removes a permanently lost node from the cluster.
func (c *Client) RemoveNode(ctx context.Context, name string) error {
	var reply admin.NodeRequest
	return c.caller().Call(ctx, "node.remove", admin.NodeRequest{Name: name}, &reply)
}
