package edge

import (
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// The user of a read-only link stands for all of its viewers, who may open it together. It takes turns with
// other users like one of them, but may queue more requests, for longer, and read more.
const linkTimeoutFactor = 10

// timeoutFor returns the time from a request's arrival to its deadline.
func (o Options) timeoutFor(u status.UserID) time.Duration {
	if credential.IsLink(u) {
		return linkTimeoutFactor * o.Timeout
	}
	return o.Timeout
}

// categoriesOfLink returns nil unless the user is a link that is limited to some categories. The gateway
// would remove the others from its history, but only after they had counted towards last and limit.
func (s *Service) categoriesOfLink(u status.UserID) []status.Category {
	if limiter, ok := s.deps.Directory.(directory.CategoryLimiter); ok {
		return slices.Clone(limiter.CategoriesOf(u))
	}
	return nil
}
