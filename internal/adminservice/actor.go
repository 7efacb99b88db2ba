package adminservice

import (
	"context"
	"strings"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/keyring"
)

// actorKey is the context key for the caller's key name. The name is the last token of the
// subject, and nats.conf lets each key publish only under its own name. A header would not be
// safe: nats-server appends Nats-Request-Info to the client's own headers on a request from
// another account, and a client can end the header block before it (2.15.2).

type actorKey struct{}

// withActor adds the key name from the subject to the context. It returns false if the name is
// invalid. The built-in service key counts only with a token, which is that of an embedding program.
func withActor(ctx context.Context, subject string, hasToken bool) (context.Context, bool) {
	name := subject[strings.LastIndexByte(subject, '.')+1:]
	if name != admin.OperatorName && (name != string(keyring.RoleService) || !hasToken) {
		if _, err := keyring.ParseName(name); err != nil {
			return ctx, false
		}
	}
	return context.WithValue(ctx, actorKey{}, name), true
}

// actorOf returns the key name that withActor stored in the context.
func actorOf(ctx context.Context) string {
	name, _ := ctx.Value(actorKey{}).(string)
	return name
}
