package session

import (
	"fmt"
	"strings"
	"sync"

	"github.com/statuswire/statuswire/status"
)

// Key identifies a callout connection by server id and client id. The gateway learns them from
// the server's INFO, and the callout from the authorization request.
type Key struct {
	ServerID string
	ClientID uint64
}

// MaxConversations is the maximum number of conversations that the gateway requests.
const MaxConversations = 100

// AccessRequest lists the conversations that the gateway requests for a login.
type AccessRequest struct {
	// Join, if set, must be granted, or the login is denied.
	Join status.ConversationID
	// Want lists optional conversations. Those that the user may not access are silently
	// omitted.
	Want []status.ConversationID
}

// String returns the requested conversations, separated by commas, with Join first.
func (a AccessRequest) String() string {
	var b strings.Builder
	b.WriteString(string(a.Join))
	for _, id := range a.Want {
		if id == a.Join {
			continue
		}
		if b.Len() > 0 {
			b.WriteByte(',')
		}
		b.WriteString(string(id))
	}
	return b.String()
}

// Denial explains why a login got no grant. Its text may be shown to the client.
type Denial struct {
	// Reason says what was wrong and what to do, in lower case: "token expired: get a fresh
	// one".
	Reason string
	// Final is true if retrying with the same CONNECT cannot succeed. It is false for transient
	// failures, such as a directory outage or a full queue.
	Final bool
	// BadToken is true if the token has no valid signature. It may then be a guess, and counts
	// as a failed login. It is false for an expired token.
	BadToken bool
	// User is the denied user, if the token identified one.
	User status.UserID
}

// Error implements error.
func (d *Denial) Error() string { return d.Reason }

// ErrNoDecision is returned by PendingLogin.Verdict if the callout has not recorded a decision.
var ErrNoDecision = &Denial{Reason: "the authorization service did not answer: try again"}

// Registry passes access requests and decisions between the gateway and the callout. The
// gateway registers a login under its key before it sends CONNECT. The callout looks it up by
// the same key and stores its decision before it responds to the server. It is safe for
// concurrent use.
type Registry struct {
	mu      sync.Mutex // guards pending and the decision in each entry
	pending map[Key]*PendingLogin
}

// PendingLogin is a callout connection that is waiting for an authorization decision.
type PendingLogin struct {
	registry *Registry
	key      Key
	request  AccessRequest
	decided  chan struct{} // closed by the first decision
	jwt      string
	denial   *Denial
}

// NewRegistry returns an empty registry.
func NewRegistry() *Registry {
	return &Registry{pending: map[Key]*PendingLogin{}}
}

// Open registers a login. The caller must close it after reading the decision.
func (r *Registry) Open(key Key, request AccessRequest) (*PendingLogin, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending[key] != nil {
		return nil, fmt.Errorf("auth callout connection %v is already open", key)
	}
	l := &PendingLogin{registry: r, key: key, request: request, decided: make(chan struct{})}
	r.pending[key] = l
	return l, nil
}

// Ask returns the access request registered under key, and whether there is one.
func (r *Registry) Ask(key Key) (AccessRequest, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.pending[key]
	if l == nil {
		return AccessRequest{}, false
	}
	return l.request, true
}

// Grant records the signed user JWT as the decision. It returns false if the gateway has
// abandoned the login.
func (r *Registry) Grant(key Key, userJWT string) bool {
	return r.decide(key, func(l *PendingLogin) {
		l.jwt = userJWT
		l.denial = nil
	})
}

// Deny records the denial as the decision. It returns false if the gateway has abandoned the
// login.
func (r *Registry) Deny(key Key, d *Denial) bool {
	return r.decide(key, func(l *PendingLogin) {
		l.jwt = ""
		l.denial = d
	})
}

func (r *Registry) decide(key Key, set func(*PendingLogin)) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.pending[key]
	if l == nil {
		return false
	}
	if l.jwt == "" && l.denial == nil {
		close(l.decided)
	}
	set(l)
	return true
}

// Verdict returns the user JWT or the denial recorded by the callout. It does not block,
// because the built-in callout records its decision before it responds to the server.
func (l *PendingLogin) Verdict() (userJWT string, denial *Denial) {
	l.registry.mu.Lock()
	defer l.registry.mu.Unlock()
	switch {
	case l.denial != nil:
		return "", l.denial
	case l.jwt == "":
		return "", ErrNoDecision
	}
	return l.jwt, nil
}

// Settled returns a channel that is closed once there is a decision. An external callout's
// decision may be recorded slightly before or after the server's reply.
func (l *PendingLogin) Settled() <-chan struct{} { return l.decided }

// Close unregisters the login. It is safe to call twice.
func (l *PendingLogin) Close() {
	l.registry.mu.Lock()
	defer l.registry.mu.Unlock()
	if l.registry.pending[l.key] == l {
		delete(l.registry.pending, l.key)
	}
}
