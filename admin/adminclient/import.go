package adminclient

import (
	"context"
	"io"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/ops/adminrpc"
)

// Import creates or updates the conversations {id, owner, members, categories, created} in r,
// which holds JSON lines, a JSON array or CSV. It splits them into as many requests as needed.
// A conversation that fails does not stop the others. The result is the running total, even if
// an error ends the import early. If progress is not nil, it is called after each request with
// that total, without Errors.
func (c *Client) Import(ctx context.Context, r io.Reader, progress func(admin.ImportResponse)) (admin.ImportResponse, error) {
	return adminrpc.Import(ctx, c.caller, r, progress)
}
