package adminclient

import (
	"context"
	"io"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/ops/adminrpc"
)

// Import sends conversations {id, owner, members, categories, created} in as many
// requests as they need. r holds JSON lines, a JSON array or CSV. A conversation that
// exists is updated; one that cannot be imported does not stop the others. The result is
// the total so far, also when an error ends the import early. progress, unless nil, is
// called after each request with that total; its Errors are nil.
func (c *Client) Import(ctx context.Context, r io.Reader, progress func(admin.ImportResponse)) (admin.ImportResponse, error) {
	return adminrpc.Import(ctx, c.caller, r, progress)
}
