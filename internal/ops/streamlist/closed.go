package streamlist

import (
	"context"
	"encoding/json"

	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/status"
)

// DeniedPrefix is the JetStream API prefix of the nats CLI contexts whose key has no such API. nats-server
// would leave their requests without a reply, and the CLI would wait for its timeout.
const DeniedPrefix = subjectRoot + deniedToken

const deniedToken = "denied"

var errNoAPI = status.ErrNotGranted.Withf("permissions violation: this key has no JetStream API; use --context operator")

// alternatives has the streams whose size operators may see, but not their subjects and messages.
var alternatives = map[string]string{
	engine.StreamRuns:                         "use `statuswire run list`",
	engine.StreamWebhooks:                     "see the failures in the console",
	engine.BucketStream(engine.BucketKeys):    "use `statuswire key list`",
	engine.BucketStream(engine.BucketRevoked): "use `statuswire user list` and `statuswire token list`",
}

// describe answers a request about one of those streams.
func (s *Service) describe(ctx context.Context, stream, verb string, body []byte) ([]byte, error) {
	var request struct {
		Subjects string `json:"subjects_filter"`
	}
	_ = json.Unmarshal(body, &request) // the request is not passed on
	alternative, isKnown := alternatives[stream]
	switch {
	case !isKnown:
		return nil, status.ErrBadRequest.Withf("unknown request")
	case verb != "INFO" || request.Subjects != "":
		return nil, status.ErrNotGranted.Withf("the contents of %s are internal: %s", stream, alternative)
	}
	m, err := s.state.RequestWithContext(ctx, apiRoot+"INFO."+stream, nil)
	if err != nil {
		return nil, err
	}
	return m.Data, nil
}
