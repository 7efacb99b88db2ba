package adminhttp

import (
	"errors"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/status"
)

// call is one HTTP request in progress.
type call struct {
	api   *API
	r     *httpapi.Request
	route route

	identity  bearer.Identity
	operation string
	query     httpapi.Query
}

func (c *call) key() string { return string(c.identity.Key.Name) }

// pathValues returns the values of the route's wildcards.
func (c *call) pathValues() map[string]string {
	values := map[string]string{}
	for segment := range strings.SplitSeq(c.route.Path, "/") {
		if name := strings.Trim(segment, "{}"); name != segment {
			values[name] = c.r.PathValue(name)
		}
	}
	return values
}

// body reads a whole request body of at most limit bytes. It fails if the key was revoked while
// the client was sending.
func (c *call) body(limit int64) ([]byte, error) {
	data, err := c.r.ReadBody(limit)
	if err != nil || len(data) == 0 {
		return nil, err
	}
	return data, c.api.deps.Auth.Check(c.r.Context(), c.identity)
}

// clientError returns the error to reply with. Errors other than *status.Error are logged, and
// reported as temporary.
func (c *call) clientError(err error) error {
	if _, ok := errors.AsType[*status.Error](err); ok || err == nil {
		return err
	}
	if c.r.Context().Err() == nil {
		c.api.opts.Logger.Warn("admin API: request failed", "operation", c.operation, "error", err)
	}
	return status.ErrUnavailable.Withf("the request failed or timed out: try again, but check first whether a change was applied")
}
