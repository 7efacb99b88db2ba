package access

import (
	"context"
	"crypto/sha256"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/auth/calloutconn"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// credentialKey identifies a credential by the hash of its token, plus the client id if the
// grant is not shared. The token itself is not stored.
type credentialKey struct {
	hash     [sha256.Size]byte
	clientID uint64
}

// Credential represents a token and its grant on this node. All clients with that token share
// the grant, so additional clients need no authorization decision.
//
// Extending, shrinking or renewing the grant (a regrant) requires a new decision. Regrants run
// one at a time and each starts from the previous grant, so that none undoes another.
type Credential struct {
	access      *Access
	key         credentialKey
	claim       credential.Conversations // of the token; empty unless the directory has the kind token
	regrantLock chan struct{}            // holds a value during a regrant

	refs int // clients and decisions in flight; guarded by Access.mu

	checkedGeneration atomic.Uint64 // revocation generation at the last successful token check

	mu              sync.Mutex // guards the fields below
	grant           *session.Grant
	lru             lruState  // usage of the grant's conversations
	shrunkAt        time.Time // when the grant last lost a conversation
	clients         map[Client]struct{}
	timer           *time.Timer
	calloutConn     *calloutconn.Conn      // nil unless Options.KeepCalloutConns is set
	connCloseReason *clienterr.CloseReason // set if the callout connection closed unexpectedly

	// Review state; see review.go.
	pendingReview map[status.ConversationID]struct{} // empty if no review is scheduled
	lastReview    time.Time                          // when the last review started
}

// requirement describes the grant that a caller of ensure needs.
type requirement struct {
	proof         session.Proof           // proof that the token is valid, or nil
	user          status.UserID           // required user, or "" for any
	join          status.ConversationID   // must be granted or the request is denied; "" for none
	conversations []status.ConversationID // granted if the user has access
	likely        []status.ConversationID // also requested if a decision is needed and there is capacity
	force         bool                    // request a decision even if the current grant suffices
	rateLimited   bool                    // count the decision against the user's grant change limit
}

// renewBefore is how long before its expiry a grant is renewed, if the token is still valid.
const renewBefore = 5 * time.Second

// credential finds or creates the token's credential and takes a reference to it. The client id
// is used only if grants are not shared.
func (a *Access) credential(token string, proof session.Proof, id uint64) *Credential {
	k := credentialKey{hash: sha256.Sum256([]byte(token))}
	if a.opts.KeepCalloutConns {
		k.clientID = id
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	c := a.credentials[k]
	if c == nil {
		c = &Credential{access: a, key: k, regrantLock: make(chan struct{}, 1), clients: map[Client]struct{}{}}
		c.claim = session.ConversationsOf(proof)
		a.credentials[k] = c
	}
	c.refs++
	a.idle.remove(c)
	return c
}

// Claim returns the conversations that the token lists.
func (c *Credential) Claim() credential.Conversations { return c.claim }

// WithClaim returns the context for asking the directory or the callout about this token.
func (c *Credential) WithClaim(ctx context.Context) context.Context {
	return credential.With(ctx, &c.claim)
}

// isTokenOf reports whether the login has this credential's token. A client that is switching tokens is
// still attached to the old credential for a moment.
func (c *Credential) isTokenOf(login session.Login) bool {
	return sha256.Sum256([]byte(login.Token)) == c.key.hash
}

// anyLogin returns an attached client that has this credential's token, or nil.
func (c *Credential) anyLogin() (Client, session.Login) {
	for _, b := range c.attachedClients() {
		if login := b.Login(); c.isTokenOf(login) {
			return b, login
		}
	}
	return nil, session.Login{}
}

// hasGrantFor reports whether the token has a cached grant that covers the conversation.
func (a *Access) hasGrantFor(token string, id status.ConversationID) bool {
	a.mu.Lock()
	c := a.credentials[credentialKey{hash: sha256.Sum256([]byte(token))}]
	a.mu.Unlock()
	if c == nil {
		return false
	}
	g := c.Grant()
	return g != nil && g.Covers(id)
}

// tryRetain takes another reference. It returns false if no references remain, because nothing
// would then release resources added to the credential.
func (c *Credential) tryRetain() bool {
	c.access.mu.Lock()
	defer c.access.mu.Unlock()
	if c.refs == 0 {
		return false
	}
	c.refs++
	return true
}

// release drops a reference. After the last one, a credential with a valid shared grant moves
// to the idle cache.
func (c *Credential) release() {
	a := c.access
	grant := c.Grant()
	cacheable := grant != nil && !grant.Expired(time.Now()) && c.key.clientID == 0

	a.mu.Lock()
	defer a.mu.Unlock()
	c.refs--
	if c.refs > 0 {
		return
	}
	if !cacheable {
		a.dropLocked(c)
		return
	}
	for _, other := range a.idle.add(c, grant.User, grant.Bytes()+len(c.claim.String())) {
		a.dropLocked(other)
	}
}

// dropLocked removes an idle credential. a.mu must be held.
func (a *Access) dropLocked(c *Credential) {
	a.idle.remove(c)
	if a.credentials[c.key] == c {
		delete(a.credentials, c.key)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timer != nil {
		c.timer.Stop()
	}
	if c.calloutConn != nil {
		c.calloutConn.Close()
	}
}

// dropIfIdle removes the credential if it has no references, and reports whether it did.
func (a *Access) dropIfIdle(c *Credential) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if c.refs > 0 {
		return false
	}
	a.dropLocked(c)
	return true
}

// dropAll removes the credentials that remain after the last client has left.
func (a *Access) dropAll() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range a.credentials {
		a.dropLocked(c)
	}
}

// allCredentials returns a snapshot of the credentials.
func (a *Access) allCredentials() []*Credential {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Values(a.credentials))
}

// Grant returns the current grant, or nil.
func (c *Credential) Grant() *session.Grant {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.grant
}

// Attach adds b to the clients that share the grant. The client must apply the grant
// afterwards, and is notified when it changes. Every client that receives a credential must
// call Attach, and call Detach exactly once when it closes.
func (c *Credential) Attach(b Client) {
	c.mu.Lock()
	c.clients[b] = struct{}{}
	closeReason := c.connCloseReason
	c.mu.Unlock()
	if closeReason != nil {
		b.Close(*closeReason)
	}
	if c.access.revocations.generation.Load() != c.checkedGeneration.Load() {
		// A revocation happened during the login.
		c.access.tasks.Go(c.closeIfRevoked) // exits after one check
	}
}

// Detach removes b and releases its reference.
func (c *Credential) Detach(b Client) {
	c.mu.Lock()
	delete(c.clients, b)
	c.mu.Unlock()
	c.release()
}

func (c *Credential) attachedClients() []Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.clients))
}

// ensure makes the grant satisfy n, requesting an authorization decision if necessary. Errors
// include *session.Denial, *LimitedError and ErrGrantFull. The caller must check the grant
// afterwards, because it is not an error if the callout omits an optional conversation.
func (c *Credential) ensure(ctx context.Context, b Client, login session.Login, n requirement) error {
	if !c.tryRetain() {
		return errNoClient
	}
	defer c.release() // the last client may detach during the call
	select {
	case c.regrantLock <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-c.regrantLock }()
	current := c.Grant()
	if denial := c.access.blockedDenial(current); denial != nil {
		return denial
	}
	if current != nil && n.user == "" {
		n.user = current.User
	}
	if !n.force && n.satisfiedBy(current) {
		return nil
	}
	want, err := c.planGrant(n)
	if err != nil {
		return err
	}
	if n.rateLimited && n.user != "" {
		if err := c.access.countGrantChange(b, n.user); err != nil {
			return err
		}
	}
	login.Proof = n.proof
	changes := c.access.Changes()
	grant, kept, err := c.access.requestGrant(ctx, login, session.AccessRequest{Join: n.join, Want: want})
	if err != nil {
		return err
	}
	denial := c.access.blockedDenial(grant)
	if n.user != "" && grant.User != n.user {
		denial = &session.Denial{Reason: clienterr.ReasonOtherUser, Final: true}
	}
	if denial != nil {
		if kept != nil {
			kept.Close()
		}
		return denial
	}
	if kept != nil {
		c.setCalloutConn(kept)
	}
	c.adoptGrant(grant, changes)
	return nil
}

func (r requirement) satisfiedBy(g *session.Grant) bool {
	switch {
	case g == nil || g.Expired(time.Now()):
		return false
	case r.user != "" && r.user != g.User:
		return false
	case r.join != "" && !g.Covers(r.join):
		return false
	}
	return !slices.ContainsFunc(r.conversations, func(id status.ConversationID) bool { return !g.Covers(id) })
}

// setGrant replaces the grant and applies it to all attached clients.
func (c *Credential) setGrant(g *session.Grant) {
	c.mu.Lock()
	c.replaceLocked(g)
	c.scheduleLocked()
	c.mu.Unlock()
	for _, b := range c.attachedClients() {
		b.ApplyGrant()
	}
}

func (c *Credential) replaceLocked(g *session.Grant) {
	if c.grant != nil && slices.ContainsFunc(c.grant.Conversations, func(id status.ConversationID) bool { return !g.Covers(id) }) {
		c.shrunkAt = time.Now()
	}
	c.lru = c.lru.carryOver(c.grant, g)
	c.grant = g
}

func (c *Credential) closeAll(reason clienterr.CloseReason) {
	for _, b := range c.attachedClients() {
		b.Close(reason)
	}
}

// invalidate drops the grant, so that the next login or join needs a new decision.
func (c *Credential) invalidate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.invalidateLocked()
}

func (c *Credential) invalidateLocked() {
	c.grant = nil
	c.stopTimerLocked()
}

// InvalidateGrants drops the cached grants of the user's tokens, so that the next login needs a
// new decision. It does not close any client.
func (a *Access) InvalidateGrants(user status.UserID) {
	for _, c := range a.allCredentials() {
		if current := c.Grant(); current != nil && current.User == user {
			c.invalidate()
		}
	}
}
