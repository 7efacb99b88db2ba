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
	"github.com/statuswire/statuswire/status"
)

// key names a credential: the hash of the token, and the browser if that holds its
// grant alone. Of the token itself nothing is kept.
type credentialKey struct {
	hash     [sha256.Size]byte
	clientID uint64
}

// Credential is a token that browsers have presented, and the one grant that it
// holds on this node: its browsers share the grant, and a further one needs
// no verdict for it.
//
// A regrant (access grows, shrinks or renews) is a fresh verdict; one at a time,
// each asking for what the grant before it had, so that none undoes another.
type Credential struct {
	access      *Access
	key         credentialKey
	regrantLock chan struct{} // holds one value while a regrant is under way

	refs int // browsers, and decisions under way; guarded by Access.mu

	checkedGeneration atomic.Uint64 // how much had been taken back when its token was last found good

	mu              sync.Mutex // guards what follows
	grant           *session.Grant
	lru             lruState  // of the grant's conversations
	shrunkAt        time.Time // when a grant took the place of one that covered more
	clients         map[Client]struct{}
	timer           *time.Timer
	calloutConn     *calloutconn.Conn  // nil unless links are kept
	connCloseReason *clienterr.Closing // the link has ended by itself

	// Reviews, see review.go.
	pendingReview map[status.ConversationID]struct{} // to be reviewed; empty when none is scheduled
	lastReview    time.Time                          // when the last one began
}

// need is what a caller of ensure wants of the grant.
type requirement struct {
	proof         session.Proof           // of the token; nil for none
	user          status.UserID           // whose it must be; "" for anybody's
	join          status.ConversationID   // else the callout denies all; "" for none
	conversations []status.ConversationID // to be covered, as far as they are the user's
	likely        []status.ConversationID // to be covered as well if a verdict is asked for, as far as there is room
	force         bool                    // ask again even if the grant held covers all
	rateLimited   bool                    // a decision counts as a change of the grant, if the user is known
}

// renewLead is how long before its end a grant is renewed, if the token still holds.
const renewBefore = 5 * time.Second

// credential finds or makes the credential of the token and counts the caller in. id is
// the browser's, which counts when it holds its grant alone.
func (a *Access) credential(token string, id uint64) *Credential {
	k := credentialKey{hash: sha256.Sum256([]byte(token))}
	if a.opts.KeepCalloutConns {
		k.clientID = id
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	c := a.credentials[k]
	if c == nil {
		c = &Credential{access: a, key: k, regrantLock: make(chan struct{}, 1), clients: map[Client]struct{}{}}
		a.credentials[k] = c
	}
	c.refs++
	a.idle.remove(c)
	return c
}

// holds is true when the token has a grant here that covers the conversation.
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

// hold counts one more user in. It is false when there is none, and what the credential is
// given then nobody would take back.
func (c *Credential) tryRetain() bool {
	c.access.mu.Lock()
	defer c.access.mu.Unlock()
	if c.refs == 0 {
		return false
	}
	c.refs++
	return true
}

// release counts one user out. What holds a grant is remembered for a while.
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
	for _, other := range a.idle.add(c, grant.User, grant.Bytes()) {
		a.dropLocked(other)
	}
}

// dropLocked forgets an idle credential; mu is held.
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

// dropIfIdle forgets the credential unless somebody uses it.
func (a *Access) dropIfIdle(c *Credential) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if c.refs > 0 {
		return false
	}
	a.dropLocked(c)
	return true
}

// forgetAll ends what is left after the last browser.
func (a *Access) dropAll() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range a.credentials {
		a.dropLocked(c)
	}
}

// holders returns the credentials of now.
func (a *Access) allCredentials() []*Credential {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Values(a.credentials))
}

// Grant is the one held now, nil for none.
func (c *Credential) Grant() *session.Grant {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.grant
}

// Attach makes b one of the browsers that share the grant, which b takes after it, and
// whenever it changes. Each browser that a credential was given for is attached, and
// detached once, when it ends.
func (c *Credential) Attach(b Client) {
	c.mu.Lock()
	c.clients[b] = struct{}{}
	closeReason := c.connCloseReason
	c.mu.Unlock()
	if closeReason != nil {
		b.Close(*closeReason)
	}
	if c.access.revocations.generation.Load() != c.checkedGeneration.Load() {
		// Something was taken back while it logged in.
		c.access.tasks.Go(c.closeIfRevoked) // ends with the look
	}
}

// Detach takes b out.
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

// ensure makes the grant cover what the caller needs, by a verdict if it does not
// yet. A denial is a *session.Denial; beside it there are *LimitedError and
// ErrGrantFull. The caller checks the grant afterwards: what the callout leaves out
// is no error here.
func (c *Credential) ensure(ctx context.Context, b Client, login session.Login, n requirement) error {
	if !c.tryRetain() {
		return errNoClient
	}
	defer c.release() // the last browser may leave meanwhile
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
	c.setGrant(grant)
	if c.access.Changes() != changes {
		// Access changed while the callout decided: it may have seen the old state.
		c.scheduleReview(grant.Conversations)
	}
	return nil
}

func (n requirement) satisfiedBy(g *session.Grant) bool {
	return g != nil && !g.Expired(time.Now()) &&
		(n.user == "" || n.user == g.User) &&
		(n.join == "" || g.Covers(n.join)) &&
		!slices.ContainsFunc(n.conversations, func(id status.ConversationID) bool { return !g.Covers(id) })
}

// adopt replaces the grant, for every browser that shares it.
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

func (c *Credential) closeAll(reason clienterr.Closing) {
	for _, b := range c.attachedClients() {
		b.Close(reason)
	}
}

// forget drops the grant: whoever logs in or asks for more is decided anew.
func (c *Credential) invalidate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.invalidateLocked()
}

func (c *Credential) invalidateLocked() {
	c.grant = nil
	c.stopTimerLocked()
}

// Forget drops the grants that the user's tokens hold here, so that the next login is
// decided anew. It ends no browser.
func (a *Access) InvalidateGrants(user status.UserID) {
	for _, c := range a.allCredentials() {
		if current := c.Grant(); current != nil && current.User == user {
			c.invalidate()
		}
	}
}
