package clusteradmin

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/observability/failures"
	"github.com/statuswire/statuswire/status"
)

const (
	kindFailures = "failures"
	// maxFailures limits each list of a reply.
	maxFailures = 200
)

// FailureQuery selects failures. An empty filter selects all.
type FailureQuery struct {
	Conversation status.ConversationID `json:"conversation,omitempty"`
	Key          string                `json:"key,omitempty"` // applies only to publishes
	Bytes        int                   `json:"bytes"`         // size limit for both lists together
}

// Failures lists recent rejected publishes and failed webhooks, newest first.
type Failures struct {
	Publishes []failures.Entry `json:"publishes"`
	Webhooks  []failures.Entry `json:"webhooks"`
	Receivers []Receiver       `json:"receivers"`
	More      bool             `json:"more,omitempty"` // older entries were left out
	Silent    []string         `json:"silent,omitempty"`
}

// Receiver is the state of a webhook receiver.
type Receiver struct {
	Name          string    `json:"name"`
	Backlog       uint64    `json:"backlog"`
	Dropped       uint64    `json:"dropped"`
	LastDelivered time.Time `json:"last_delivered,omitzero"`
}

// CollectFailures adds up the failures of all nodes.
func (f *Fleet) CollectFailures(ctx context.Context, q FailureQuery) Failures {
	replies, silent := peers.Request[Failures](ctx, f.peers, kindFailures, q)
	all := Failures{Receivers: []Receiver{}, Silent: silent}
	all.add(f.failures(q))
	for _, r := range replies {
		all.add(r.Value)
	}
	all.limit(q.Bytes)
	return all
}

// failures returns this node's contribution.
func (f *Fleet) failures(q FailureQuery) Failures {
	own := f.local.Failures()
	excluded := func(e failures.Entry) bool { return q.Conversation != "" && e.Conversation != q.Conversation }
	own.Webhooks = slices.DeleteFunc(own.Webhooks, excluded)
	own.Publishes = slices.DeleteFunc(own.Publishes, func(e failures.Entry) bool {
		otherKey := q.Key != "" && e.Key != q.Key
		return excluded(e) || otherKey
	})
	own.limit(q.Bytes)
	return own
}

func (f *Failures) add(node Failures) {
	f.Publishes = failures.Merge(append(f.Publishes, node.Publishes...))
	f.Webhooks = failures.Merge(append(f.Webhooks, node.Webhooks...))
	f.More = f.More || node.More
	for _, r := range node.Receivers {
		i := slices.IndexFunc(f.Receivers, func(known Receiver) bool { return known.Name == r.Name })
		if i < 0 {
			f.Receivers = append(f.Receivers, r)
			continue
		}
		sum := &f.Receivers[i]
		sum.Backlog = max(sum.Backlog, r.Backlog) // the nodes share one backlog
		sum.Dropped += r.Dropped
		if r.LastDelivered.After(sum.LastDelivered) {
			sum.LastDelivered = r.LastDelivered
		}
	}
}

func (f *Failures) limit(bytes int) {
	for _, list := range []*[]failures.Entry{&f.Publishes, &f.Webhooks} {
		left := bytes / 2
		for i, e := range *list {
			data, _ := json.Marshal(e) // an Entry always encodes
			left -= len(data) + 1
			if i == maxFailures || left < 0 {
				*list = (*list)[:i]
				f.More = true
				break
			}
		}
	}
}
