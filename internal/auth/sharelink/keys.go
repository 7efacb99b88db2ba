package sharelink

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/protocol/credential"
)

// A link ends with the named key that made it. The key and the link are in two buckets, so three steps
// together leave no link behind:
//
//   - A revocation deletes the key, and then ends the links that have a record.
//   - Share stores the record, and then confirms that its key still exists.
//   - The Watcher completes a revocation that was interrupted, or that a restore has brought.

// Keys holds the named keys. See keyring.Ring.
type Keys interface {
	Get(keyring.Name) (keyring.Key, bool)
	WasRevoked(keyring.Name) bool
	Confirm(ctx context.Context, names ...string) error
}

// keyNamed returns a key without limits and without a name for the built-in names.
func (l *Links) keyNamed(name string) (keyring.Key, error) {
	if name == string(keyring.RoleOperator) || name == string(keyring.RoleService) {
		return keyring.Key{}, nil
	}
	key, found := l.deps.Keys.Get(keyring.Name(name))
	if !found {
		return key, fmt.Errorf("%w: %q", keyring.ErrNotFound, name)
	}
	return key, nil
}

func makerOf(key keyring.Key) revocation.LinkMaker {
	return revocation.LinkMaker{Name: string(key.Name), CreatedMillis: max(key.Created.UnixMilli(), 0)}
}

// isRevoked goes by what this node knows. A key that is merely absent may be about to be restored.
func (l *Links) isRevoked(maker revocation.LinkMaker) bool {
	if maker.Name == "" {
		return false
	}
	if key, exists := l.deps.Keys.Get(keyring.Name(maker.Name)); exists {
		return makerOf(key) != maker
	}
	return l.deps.Keys.WasRevoked(keyring.Name(maker.Name))
}

func (l *Links) confirmRevoked(ctx context.Context, maker revocation.LinkMaker) (bool, error) {
	if err := l.deps.Keys.Confirm(ctx, maker.Name); err != nil {
		return false, fmt.Errorf("%w: %w", keyring.ErrUnavailable, err)
	}
	return l.isRevoked(maker), nil
}

// checkMaker returns an error if the key of a new record has been revoked meanwhile.
func (l *Links) checkMaker(ctx context.Context, maker revocation.LinkMaker) error {
	if maker.Name == "" {
		return nil
	}
	isRevoked, err := l.confirmRevoked(ctx, maker)
	if isRevoked {
		return fmt.Errorf("%w: %q", keyring.ErrNotFound, maker.Name)
	}
	return err
}

// EndWithKey ends the links of a key that has just been revoked. It may be repeated.
func (l *Links) EndWithKey(ctx context.Context, name keyring.Name) error {
	if err := l.deps.Records.ConfirmLinks(ctx); err != nil {
		return err
	}
	makers := slices.DeleteFunc(l.deps.Records.LinkMakers(), func(m revocation.LinkMaker) bool { return m.Name != string(name) })
	err := l.endIfRevoked(ctx, makers)
	if l.deps.Keys.WasRevoked(name) {
		err = cmp.Or(err, l.endAudited(ctx, string(name)))
	}
	return err
}

// reviewMakers ends the links of all revoked keys. It makes no request unless there are any.
func (l *Links) reviewMakers(ctx context.Context) error {
	makers := slices.DeleteFunc(l.deps.Records.LinkMakers(), func(m revocation.LinkMaker) bool { return !l.isRevoked(m) })
	return l.endIfRevoked(ctx, makers)
}

func (l *Links) endIfRevoked(ctx context.Context, makers []revocation.LinkMaker) (err error) {
	for _, maker := range makers {
		isRevoked, failure := l.confirmRevoked(ctx, maker)
		if isRevoked {
			failure = l.endAll(ctx, revocation.LinkRevoked, l.deps.Records.LinksBy(maker), keyRevokedReason(maker.Name))
		}
		err = cmp.Or(err, failure)
	}
	return err
}

func keyRevokedReason(key string) string { return "the key " + key + " was revoked" }

// endAll ends links that have records, and audits that.
func (l *Links) endAll(ctx context.Context, end revocation.LinkEnd, links []revocation.Link, reason string) error {
	if len(links) == 0 {
		return nil
	}
	if err := l.deps.Records.EndLinks(ctx, end, links...); err != nil {
		return err
	}
	event := audit.Event{Kind: audit.KindLinkRevoked, Reason: fmt.Sprintf("%d links: %s", len(links), reason)}
	if len(links) == 1 {
		event = audit.Event{Kind: audit.KindLinkRevoked, Conversation: links[0].Conversation, User: credential.LinkUser(links[0].ID), Reason: reason}
	}
	l.deps.Audit(event)
	return nil
}
