package quorum

import (
	"encoding/json"
	"errors"
	"math"
	"slices"
	"time"
)

// never is longer ago than anything.
const never = time.Duration(math.MaxInt64)

// answer is what of a stream's info is read: how the leader sees the other servers that
// hold it (nats-server 2.15.2, ClusterInfo).
type answer struct {
	Error   *struct{ Description string } `json:"error"`
	Cluster *struct {
		Leader   string `json:"leader"`
		Replicas []struct {
			Current bool          `json:"current"`
			Active  time.Duration `json:"active"` // since it was heard
		} `json:"replicas"`
	} `json:"cluster"`
}

// read returns for how long the leader has not heard from a majority, itself included.
func read(data []byte) (alone time.Duration, err error) {
	var a answer
	switch err := json.Unmarshal(data, &a); {
	case err != nil:
		return 0, err
	case a.Error != nil:
		return 0, errors.New(a.Error.Description)
	case a.Cluster == nil || a.Cluster.Leader == "":
		return 0, errors.New("it has no leader")
	}
	var silent []time.Duration
	for _, r := range a.Cluster.Replicas {
		if r.Active == 0 && !r.Current { // not heard since the leader has begun
			r.Active = never
		}
		silent = append(silent, r.Active)
	}
	slices.Sort(silent)
	others := (len(silent) + 1) / 2 // that make a majority with the leader
	if others == 0 {
		return 0, nil
	}
	return silent[others-1], nil
}
