// Package external assembles a directory that is managed outside Statuswire from a source
// (httpsource, natssource or postgres) and the cache. Operators get a read-only view of it.
package external

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/cache"
	"github.com/statuswire/statuswire/internal/auth/directory/httpsource"
	"github.com/statuswire/statuswire/internal/auth/directory/postgres"
)

// Source is a team's own directory, of any kind.
type Source interface {
	cache.Source
	// Check reaches the directory and returns what is wrong with the settings. The error
	// wraps directory.ErrUnavailable when it cannot be reached.
	Check(ctx context.Context) error
	// Start begins to tell to of changes. A directory that cannot be reached is no
	// error: it is tried again. One that refuses the settings is.
	Start(ctx context.Context, listener directory.ChangeListener) error
	// Stop ends what is under way. Stopping twice, or without Start, is fine.
	Stop(ctx context.Context) error
}

// Directory is a team's own directory. Safe for concurrent use.
type Directory struct {
	*cache.Directory
	kind   Kind
	source Source
}

// New returns the directory of the kind, which must not be KV. It asks nothing.
func New(opts Options, log *slog.Logger) (*Directory, error) {
	source, err := opts.newSource(log)
	if err != nil {
		return nil, err
	}
	opts.Cache.Timeout = cmp.Or(opts.Cache.Timeout, opts.lookupTimeout())
	cached, err := cache.New(source, opts.Cache)
	if err != nil {
		return nil, errors.Join(err, source.Stop(context.Background()))
	}
	return &Directory{cached, opts.Kind, source}, nil
}

// Check reaches the directory and returns what is wrong with the settings.
func (d *Directory) Check(ctx context.Context) error { return d.source.Check(ctx) }

// Hear is what takes in a change that somebody has posted, as httpsource.Source.Hear does. It
// is nil when changes come in another way, and for a Directory that is nil.
func (d *Directory) WebhookHandler() func(http.Header, []byte) error {
	if s := d.httpSource(); s != nil {
		return s.HandleWebhook
	}
	return nil
}

// Stats are those of a back end that is asked over HTTP; false when there is none.
func (d *Directory) Stats() (httpsource.Stats, bool) {
	if s := d.httpSource(); s != nil {
		return s.Stats(), true
	}
	return httpsource.Stats{}, false
}

// Polling is that of postgres.Source; ok is false for other kinds and for a nil Directory.
func (d *Directory) Polling() (polling, ok bool) {
	if d != nil {
		if s, isDatabase := d.source.(*postgres.Source); isDatabase {
			return s.Polling()
		}
	}
	return false, false
}

func (d *Directory) httpSource() *httpsource.Source {
	if d == nil {
		return nil
	}
	s, _ := d.source.(*httpsource.Source)
	return s
}

// Start checks the settings, if the directory can be reached, and begins to hear changes.
func (d *Directory) Start(ctx context.Context) error { return d.source.Start(ctx, d.Directory) }

// Stop ends questions and changes. Stopping twice, or without Start, is fine.
func (d *Directory) Stop(ctx context.Context) error {
	return errors.Join(d.Directory.Stop(ctx), d.source.Stop(ctx))
}
