package consumers

import (
	"context"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// viewerMetadataKey is the metadata key that marks a consumer as created by a viewer.
const viewerMetadataKey = "statuswire.viewer"

// maxViewerIdle is how long a viewer's consumer may stay unused: the value that
// `nats stream view` asks for.
const maxViewerIdle = time.Hour

// handleViewer handles consumer.viewer.<stream>.<operation>.<consumer>[.…]. Viewers may change
// only the consumers that viewers created. The result is nil if no reply is expected.
func (s *Service) handleViewer(ctx context.Context, request string, m *nats.Msg) ([]byte, error) {
	operation, tail, _ := strings.Cut(request, ".")
	if operation == "create" {
		return s.createForViewer(ctx, tail, m.Data)
	}
	existing, err := s.lookUpForViewer(ctx, tail)
	switch {
	case err != nil:
		return nil, err
	case operation == "delete":
		return s.callAPI(ctx, apiRoot+"DELETE."+s.stream+"."+tail, nil)
	case operation != "ack" || existing == nil:
		return nil, status.ErrBadRequest.Withf("no such consumer or operation")
	case strings.HasPrefix(string(m.Data), "+NXT"): // messages cannot be relayed
		return nil, status.ErrBadRequest.Withf("a viewer cannot use +NXT: acknowledge, then pull")
	case m.Reply == "":
		return nil, s.nc.Publish("$JS.ACK."+s.stream+"."+tail, m.Data)
	}
	_, err = s.callAPI(ctx, "$JS.ACK."+s.stream+"."+tail, m.Data)
	return []byte{}, err
}

// lookUpForViewer is like lookUp, but returns an error for an operator's consumer.
func (s *Service) lookUpForViewer(ctx context.Context, tail string) (*config, error) {
	existing, err := s.lookUp(ctx, tail)
	if existing != nil && existing.Metadata[viewerMetadataKey] == "" {
		return nil, status.ErrBadRequest.Withf("consumer %s belongs to an operator: a viewer cannot change it", status.Quote(existing.Name))
	}
	return existing, err
}

func (s *Service) createForViewer(ctx context.Context, tail string, data []byte) ([]byte, error) {
	r, tail, err := s.parseCreate(tail, data)
	if err != nil {
		return nil, err
	}
	existing, err := s.lookUpForViewer(ctx, tail)
	if err != nil {
		return nil, err
	}
	exists := existing != nil
	idle := r.Config.InactiveThreshold
	neverExpires := idle <= 0 && r.Config.Durable != ""
	if idle > maxViewerIdle || neverExpires {
		return nil, status.ErrBadRequest.Withf("a viewer's consumer must be temporary: set an inactive threshold of at most %v, or use an operator key", maxViewerIdle)
	}
	if r.Config.Metadata == nil {
		r.Config.Metadata = map[string]string{}
	}
	r.Config.Metadata[viewerMetadataKey] = "true"
	if !exists && r.Action != "update" {
		r.Action = "create" // never update a consumer that an operator has just created
	}
	return s.create(ctx, tail, r, exists)
}
