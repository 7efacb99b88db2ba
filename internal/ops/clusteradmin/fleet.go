package clusteradmin

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/status"
)

// Node is the local node's side of each operation, mostly provided by the gateway.
type Node interface {
	// Sessions returns the connections that match the filter, ordered by ID.
	Sessions(session.Filter) []session.Info
	// Kick closes the user's connections, forces a new authorization at the next login, and
	// returns the number closed. by is the actor for the audit record.
	Kick(user status.UserID, reason, by string) int
	// ConversationUse returns the subscribers of the conversation.
	ConversationUse(status.ConversationID) session.Usage
	// Explain returns the authorization decision for a hypothetical request, with its reasons.
	Explain(context.Context, session.Question) (session.Explanation, error)
	// State returns the node's current state.
	State() State
	// Report returns the node's part of an Overview.
	Report() Report
	// Failures returns the failures that the node has recorded.
	Failures() Failures
}

// Fleet runs requests on this node and all others. It is safe for concurrent use.
type Fleet struct {
	peers   *peers.Peers
	local   Node
	samples *sampleLog
}

// Request kinds.
const (
	kindSessions = "sessions"
	kindSearch   = "search" // the same, from a node of release 0.9
	kindKick     = "kick"
	kindUse      = "use"
	kindWhy      = "why"
	kindState    = "state"
)

// New registers handlers for the other nodes' requests and returns a Fleet.
func New(p *peers.Peers, local Node) *Fleet {
	f := &Fleet{p, local, new(sampleLog)}
	for _, kind := range []string{kindSessions, kindSearch} {
		peers.Handle(p, kind, func(_ context.Context, q Page) (Sessions, error) { return f.sessions(q) })
	}
	peers.Handle(p, kindKick, func(_ context.Context, k kickRequest) (int, error) { return local.Kick(k.User, k.Reason, k.By), nil })
	peers.Handle(p, kindUse, func(_ context.Context, id status.ConversationID) (usageReply, error) {
		return newUsageReply(local.ConversationUse(id)), nil
	})
	peers.Handle(p, kindReport, func(context.Context, struct{}) (Report, error) { return f.local.Report(), nil })
	peers.Handle(p, kindTraffic, func(context.Context, struct{}) ([]Sample, error) { return f.samples.all(), nil })
	peers.Handle(p, kindFailures, func(_ context.Context, q FailureQuery) (Failures, error) { return f.failures(q), nil })
	peers.Handle(p, kindWhy, f.explainIfConnected)
	peers.Handle(p, kindState, func(context.Context, struct{}) (State, error) { return local.State(), nil })
	return f
}

// Page selects a page of sessions.
type Page struct {
	User status.UserID `json:"user,omitempty"` // "" for all users
	// Text and Conversation are as in session.Filter.
	Text         string                `json:"text,omitempty"`
	Conversation status.ConversationID `json:"conversation,omitempty"`
	// After holds the number of the last session returned for each node.
	After map[string]uint64 `json:"after,omitempty"`
	Limit int               `json:"limit"` // at least 1
	Bytes int               `json:"bytes"` // reply size limit; a single session may exceed it
}

// Sessions is a page of JSON-encoded session.Info, ordered by node and number. More is true if
// further pages follow.
type Sessions struct {
	Sessions []json.RawMessage `json:"sessions"`
	More     bool              `json:"more,omitempty"`
}

// Sessions returns one page. Each node returns up to a full page, within an equal share of the
// byte limit.
func (f *Fleet) Sessions(ctx context.Context, q Page) (page Sessions, silent []string, err error) {
	share := q
	share.Bytes /= len(f.peers.Others()) + 1
	replies, silent := peers.Request[Sessions](ctx, f.peers, kindSessions, share)
	own, err := f.sessions(share)
	if err != nil {
		return page, nil, err
	}
	replies = append(replies, peers.Reply[Sessions]{Node: f.peers.Self().Name, Value: own})
	slices.SortFunc(replies, func(a, b peers.Reply[Sessions]) int { return strings.Compare(a.Node, b.Node) })
	page.Sessions = []json.RawMessage{} // encode as [], not null
	for _, r := range replies {
		page.Sessions = append(page.Sessions, r.Value.Sessions...)
		page.More = page.More || r.Value.More
	}
	if len(page.Sessions) > q.Limit {
		page.Sessions = page.Sessions[:q.Limit]
		page.More = true
	}
	return page, silent, nil
}

// sessions returns this node's contribution to a page.
func (f *Fleet) sessions(q Page) (page Sessions, err error) {
	page.Sessions = []json.RawMessage{}
	for _, info := range f.local.Sessions(session.Filter{User: q.User, Text: q.Text, Conversation: q.Conversation, After: q.After[f.peers.Self().Name], Limit: q.Limit + 1}) {
		data, err := json.Marshal(info)
		if err != nil {
			return page, err
		}
		q.Bytes -= len(data) + 1
		tooLarge := len(page.Sessions) > 0 && q.Bytes < 0
		if len(page.Sessions) == q.Limit || tooLarge {
			page.More = true
			break
		}
		page.Sessions = append(page.Sessions, data)
	}
	return page, nil
}

// kickRequest asks a node to close a user's sessions.
type kickRequest struct {
	User   status.UserID `json:"user"`
	Reason string        `json:"reason,omitempty"`
	By     string        `json:"by"`
}

// Kick closes the user's connections on all nodes. Connections on silent nodes stay open.
func (f *Fleet) Kick(ctx context.Context, user status.UserID, reason, by string) (closed int, silent []string) {
	closed = f.local.Kick(user, reason, by)
	replies, silent := peers.Request[int](ctx, f.peers, kindKick, kickRequest{user, reason, by})
	for _, r := range replies {
		closed += r.Value
	}
	return closed, silent
}

// usageReply is the wire form of session.Usage.
type usageReply struct {
	session.Usage
	UserIDs []status.UserID `json:"who,omitempty"`
}

// maxUserIDs limits the user IDs in a usageReply. Above it, a user connected to two nodes
// counts twice.
const maxUserIDs = 10_000

func newUsageReply(u session.Usage) usageReply {
	if len(u.Who) > maxUserIDs {
		return usageReply{Usage: u}
	}
	return usageReply{u, slices.Collect(maps.Keys(u.Who))}
}

// ConversationUse returns the subscribers of the conversation on all nodes.
func (f *Fleet) ConversationUse(ctx context.Context, id status.ConversationID) (sum session.Usage, silent []string) {
	replies, silent := peers.Request[usageReply](ctx, f.peers, kindUse, id)
	sum.Categories = map[status.Category]int{}
	replies = append(replies, peers.Reply[usageReply]{Value: newUsageReply(f.local.ConversationUse(id))})
	users := map[status.UserID]struct{}{}
	for _, r := range replies {
		sum.Connections += r.Value.Connections
		for name, n := range r.Value.Categories {
			sum.Categories[name] += n
		}
		for _, u := range r.Value.UserIDs {
			users[u] = struct{}{}
		}
		sum.Users += r.Value.Users - len(r.Value.UserIDs)
	}
	sum.Users += len(users)
	return sum, silent
}
