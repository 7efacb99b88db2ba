package quorum

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// parseStreamInfo returns SinceContact for the leader that sent this stream info reply.
func parseStreamInfo(data []byte) (sinceContact time.Duration, err error) {
	var a struct {
		Error   *struct{ Description string } `json:"error"`
		Cluster *jetstream.ClusterInfo        `json:"cluster"`
	}
	switch err := json.Unmarshal(data, &a); {
	case err != nil:
		return 0, err
	case a.Error != nil:
		return 0, errors.New(a.Error.Description)
	case a.Cluster == nil || a.Cluster.Leader == "":
		return 0, errors.New("the stream has no leader")
	}
	return SinceContact(a.Cluster.Replicas), nil
}
