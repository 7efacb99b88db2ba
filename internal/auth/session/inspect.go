package session

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/statuswire/statuswire/status"
)

// Filter says which connections are asked for.
type Filter struct {
	// User is whose; "" for everybody's.
	User status.UserID
	// Text is part of the user id, in any letter case; "" for any.
	Text string
	// Conversation is one in which they have a subscription; "" for any.
	Conversation status.ConversationID
	// After leaves out those whose number is not greater.
	After uint64
	// Limit is how many at most, by number; 0 for all.
	Limit int
}

// ID names a connection on all nodes: "n1/5" is the fifth of the node n1.
type ID struct {
	Node   string // "" where nobody else is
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
		node, number = "", node
	}
	id.Node = node
	if id.Number, err = strconv.ParseUint(number, 10, 64); err != nil {
		return fmt.Errorf("%s is not a session id: use the form n1/5", status.Quote(string(text)))
	}
	return nil
}

// Info is what operators may know of one connection. A token is not part of it.
type Info struct {
	ID      ID            `json:"id"`
	User    status.UserID `json:"user"`
	Address string        `json:"address"` // the browser's, without the port
	// Transport is websocket, sse or phoenix. Older nodes leave it out.
	Transport string `json:"transport,omitempty"`
	// ConnectedAt is when the WebSocket was opened, UTC.
	ConnectedAt time.Time `json:"connected_at,omitzero"`
	// Name, Lang and Version are what CONNECT said.
	Name    string `json:"name,omitempty"`
	Lang    string `json:"lang,omitempty"`
	Version string `json:"version,omitempty"`
	// Expires is when the grant ends, UTC; zero for never.
	Expires time.Time `json:"expires,omitzero"`
	// Conversations are those in which it has a subscription, sorted.
	Conversations []status.ConversationID `json:"conversations"`
	// Subscriptions are by subject.
	Subscriptions []Subscription `json:"subscriptions"`
	// Delivered is how many messages its present subscriptions got.
	Delivered int `json:"delivered"`
	// QueueBytes is what waits because the browser reads too slowly.
	QueueBytes int `json:"queue_bytes"`
	// RTTMilliseconds is the round trip of the last WebSocket ping, which a browser
	// gets when it has sent nothing for a while; 0 for none yet.
	RTTMilliseconds float64 `json:"rtt_ms,omitempty"`
	// SubscriptionChanges is how many the user made in the last minute, over all
	// of the user's connections on this node, as the limit on them counts.
	SubscriptionChanges int `json:"subscription_changes"`
}

// Subscription is one subscription of a connection.
type Subscription struct {
	Subject   string `json:"subject"`
	Queue     string `json:"queue,omitempty"`
	Delivered int    `json:"delivered"` // messages
}

// Use is who listens in a conversation now.
type Usage struct {
	Connections int `json:"connections"`
	Users       int `json:"users"`
	// Categories is how many connections each category reaches. A wildcard
	// counts in all of the conversation's. Those with none are left out.
	Categories map[status.Category]int `json:"categories"`
	// Who are the users, of one node.
	Who map[status.UserID]struct{} `json:"-"`
}

// Actions that a Question can be about.
const (
	Subscribe = "subscribe"
	Publish   = "publish"
)

// Question is what an Explanation answers: may the user do that now?
type Question struct {
	User    status.UserID `json:"user"`
	Subject string        `json:"subject"`
	Queue   string        `json:"queue,omitempty"` // of a subscription
	// Action is Subscribe or Publish. Empty: Publish for edge.… and gateway.…,
	// which are requests, else Subscribe.
	Action string `json:"action,omitempty"`
}

// Explanation is what would be decided, and from what.
type Explanation struct {
	Question
	Steps []Step `json:"steps"`
	// Allowed is the verdict: for all of the user's connections, or for the next
	// one when there is none.
	Allowed bool `json:"allowed"`
	// Answer is the text of the -ERR that the browser gets; "" when allowed.
	Answer string `json:"answer,omitempty"`
	// Sessions is the verdict for each of the user's connections.
	Sessions []Decision `json:"sessions,omitempty"`
	// Silent are the nodes that did not answer: the user may have connections there.
	Silent []string `json:"silent,omitempty"`
}

// Step is one part of a decision.
type Step struct {
	Name  string `json:"step"`  // revocation, user, membership, grant, limits, verdict
	Found string `json:"found"` // what holds
	From  string `json:"from"`  // what was read for it
	// Node is whose decision it is part of, where there are several.
	Node string `json:"node,omitempty"`
}

// Verdict is what one connection would get.
type Decision struct {
	ID      ID     `json:"id"`
	Allowed bool   `json:"allowed"`
	Answer  string `json:"answer,omitempty"`
}
