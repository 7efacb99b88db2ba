//go:build load

package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// TestStressPostgresAccessChanges is TestAccessChangesUnderLoad with a PostgreSQL directory.
func TestStressPostgresAccessChanges(t *testing.T) {
	d := newPostgresFixture(t, "directory {", "limits { subscription_changes: 10000, categories: 100, connections_per_address: 1000, upgrades_per_address: 1000 }\ndirectory {")
	db, err := pgxpool.New(t.Context(), d.url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(db.Close)
	runAccessChurnOn(t, d.s, postgresAccessWriter{db, adminclient.New(connectAs(t, d.s, "operator"), admin.OperatorName)})
}

// postgresAccessWriter changes access by writing rows, as an application does.
type postgresAccessWriter struct {
	db     *pgxpool.Pool
	server *adminclient.Client
}

func (w postgresAccessWriter) exec(ctx context.Context, sql string, args ...any) (directory.Conversation, error) {
	_, err := w.db.Exec(ctx, sql, args...)
	return directory.Conversation{}, err
}

func (w postgresAccessWriter) Create(ctx context.Context, r admin.CreateRequest) (directory.Conversation, error) {
	return w.exec(ctx, "insert into conversations values ($1)", string(r.ID))
}

func (w postgresAccessWriter) Remove(ctx context.Context, id status.ConversationID, user status.UserID) (directory.Conversation, error) {
	return w.exec(ctx, "delete from members where conversation = $1 and user_id = $2", string(id), string(user))
}

// Add waits until the server has seen the new row. A SUB that arrives before the notification
// would get the cached denial.
func (w postgresAccessWriter) Add(ctx context.Context, id status.ConversationID, user status.UserID) (directory.Conversation, error) {
	added, err := w.exec(ctx, "insert into members values ($1, $2)", string(id), string(user))
	if err != nil {
		return added, err
	}
	for ctx.Err() == nil {
		explanation, err := w.server.Why(ctx, session.Question{User: user, Subject: "status." + string(id) + ".engine"})
		if err != nil || explanation.Allowed {
			return added, err
		}
		time.Sleep(5 * time.Millisecond)
	}
	return added, fmt.Errorf("%s may not see %s yet: %w", user, id, ctx.Err())
}
