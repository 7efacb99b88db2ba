package broadcaster

import (
	"cmp"
	"log/slog"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// errorPolicy decides what users see of the error of a job or a run.
type errorPolicy struct {
	onError func(error) string // the application's, or nil
	hidden  string             // for users, if the application gives no text
	logger  *slog.Logger
}

// withError returns an end or a release that reports cause. Only its internal error has the whole text.
func (p errorPolicy) withError(request status.RunRequest, cause error) status.RunRequest {
	whole := cause.Error()
	shown := cmp.Or(p.textForUsers(cause), p.hidden)
	request.Error, _ = strictjson.Encode(shown) // a string always encodes
	if whole != shown {
		request.InternalError, _ = strictjson.Encode(whole)
	}
	return request
}

func (p errorPolicy) textForUsers(cause error) string {
	if p.onError == nil {
		p.logger.Warn("users do not see the text of this error: to show them one, return it from the option OnError")
		return ""
	}
	defer func() {
		if value := recover(); value != nil { // the run must still end
			p.logger.Error("the option OnError has panicked", "panic", value)
		}
	}()
	return p.onError(cause)
}
