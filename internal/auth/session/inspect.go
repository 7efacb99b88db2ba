package session

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// Filter selects connections.
type Filter struct {
	// User selects one user's connections; "" for all users.
	User status.UserID
	// Text is a case-insensitive substring of the user id; "" for any.
	Text string
	// Conversation selects connections with a subscription in it; "" for any.
	Conversation status.ConversationID
	// After selects connections with a greater number, for paging.
	After uint64
	// Limit is the maximum number of results, ordered by number; 0 for all.
	Limit int
}

// ID identifies a connection across the cluster: "n1/5" is connection 5 on node n1.
type ID struct {
	Node   string // "" on a single node
	Number uint64
}

func (id ID) String() string {
	if id.Node == "" {
		return strconv.FormatUint(id.Number, 10)
	}
	return id.Node + "/" + strconv.FormatUint(id.Number, 10)
}

// MarshalText implements encoding.TextMarshaler.
func (id ID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *ID) UnmarshalText(text []byte) (err error) {
	node, number, named := strings.Cut(string(text), "/")
	if !named {
		number = node
		node = ""
	}
	id.Node = node
	if id.Number, err = strconv.ParseUint(number, 10, 64); err != nil {
		return fmt.Errorf("%s is not a session id: use the form n1/5", status.Quote(string(text)))
	}
	return nil
}

// Info describes a connection for operators. It never contains a token.
type Info struct {
	ID      ID            `json:"id"`
	User    status.UserID `json:"user"`
	Address string        `json:"address"` // client address, without the port
	// Transport is websocket, sse or phoenix.
	Transport string `json:"transport,omitempty"`
	// ConnectedAt is when the WebSocket was opened, UTC.
	ConnectedAt time.Time `json:"connected_at,omitzero"`
	// Name, Lang and Version come from CONNECT.
	Name    string `json:"name,omitempty"`
	Lang    string `json:"lang,omitempty"`
	Version string `json:"version,omitempty"`
	// Expires is when the grant expires, in UTC; zero for never.
	Expires time.Time `json:"expires,omitzero"`
	// Conversations lists the conversations with a subscription, sorted.
	Conversations []status.ConversationID `json:"conversations"`
	// Subscriptions is sorted by subject.
	Subscriptions []Subscription `json:"subscriptions"`
	// Delivered is the number of messages delivered to the current subscriptions.
	Delivered int `json:"delivered"`
	// QueueBytes is the size of the output queued for a slow client.
	QueueBytes int `json:"queue_bytes"`
	// RTTMilliseconds is the round-trip time of the last WebSocket ping, which is sent to idle
	// clients; 0 if there was none.
	RTTMilliseconds float64 `json:"rtt_ms,omitempty"`
	// SubscriptionChanges is the user's usage of the subscription change limit in the last
	// minute, across all of the user's connections on this node.
	SubscriptionChanges int `json:"subscription_changes"`
}

// Subscription is one subscription of a connection.
type Subscription struct {
	Subject   string `json:"subject"`
	Queue     string `json:"queue,omitempty"`
	Delivered int    `json:"delivered"` // messages
}

// Usage describes the current subscribers of a conversation.
type Usage struct {
	Connections int `json:"connections"`
	Users       int `json:"users"`
	// Categories is the number of connections subscribed to each category. A wildcard counts
	// for all of the conversation's categories. Categories without subscribers are omitted.
	Categories map[status.Category]int `json:"categories"`
	// Who is the set of subscribed users on one node.
	Who map[status.UserID]struct{} `json:"-"`
}

// Values of Question.Action.
const (
	Subscribe = "subscribe"
	Publish   = "publish"
)

// Question asks whether a user may currently subscribe or publish to a subject.
type Question struct {
	User    status.UserID `json:"user"`
	Subject string        `json:"subject"`
	Queue   string        `json:"queue,omitempty"` // queue group of a subscription
	// Action is Subscribe or Publish. If empty, it is Publish for the request subjects edge.…
	// and gateway.…, and Subscribe otherwise.
	Action string `json:"action,omitempty"`
	// Claim, if set, limits the question to tokens that list these conversations. Set it only if
	// the directory has the kind token.
	Claim *credential.Conversations `json:"claim,omitempty"`
	// ClaimIssued is when the token with Claim was issued. If it is zero, the token counts as new.
	ClaimIssued time.Time `json:"claim_issued,omitzero"`
}

// Explanation is the decision for a Question, with its reasons.
type Explanation struct {
	Question
	Steps []Step `json:"steps"`
	// Allowed is the decision for all of the user's connections, or for the next connection if
	// there is none.
	Allowed bool `json:"allowed"`
	// NeedsToken is true if there is no decision, because only a token gives access and none is known.
	NeedsToken bool `json:"needs_token,omitempty"`
	// Answer is the text of the -ERR that the client would get; "" if allowed.
	Answer string `json:"answer,omitempty"`
	// Sessions holds the decision for each of the user's connections.
	Sessions []Decision `json:"sessions,omitempty"`
	// Silent lists the nodes that did not reply. The user may have connections on them.
	Silent []string `json:"silent,omitempty"`
}

// Step is one part of a decision.
type Step struct {
	Name  string `json:"step"`  // revocation, user, membership, grant, limits, verdict
	Found string `json:"found"` // the result of the step
	From  string `json:"from"`  // the data source that was consulted
	// Node is the node that made the decision, if there are several.
	Node string `json:"node,omitempty"`
}

// Decision is the result that one connection would get.
type Decision struct {
	ID      ID     `json:"id"`
	Allowed bool   `json:"allowed"`
	Answer  string `json:"answer,omitempty"`
}
