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
	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/status"
)

// Source is an external directory of any kind.
type Source interface {
	cache.Source
	// Check connects to the directory and reports configuration errors. The error wraps
	// directory.ErrUnavailable if the directory is unreachable.
	Check(ctx context.Context) error
	// Start starts reporting changes to the listener. It fails if the directory rejects the
	// configuration. An unreachable directory is retried and is not an error.
	Start(ctx context.Context, listener directory.ChangeListener) error
	// Stop cancels work in progress. It is safe to call twice, or without Start.
	Stop(ctx context.Context) error
}

// Directory is a cached external directory. It is safe for concurrent use.
type Directory struct {
	*cache.Directory
	directory.ReadOnly
	kind    Kind
	source  Source
	monitor *monitor // nil for an HTTP source
	owners  *ownerWatch
	tasks   lifecycle.Group

	acceptsUnknown bool

	// Deletions is optional. Set it before Start.
	Deletions Deletions
}

// New returns a directory of the configured kind, which must not be KV or Token. It sends no requests.
func New(opts Options, log *slog.Logger) (*Directory, error) {
	source, err := opts.newSource(log)
	if err != nil {
		return nil, err
	}
	opts.Cache.Timeout = cmp.Or(opts.Cache.Timeout, opts.lookupTimeout())
	opts.Cache.Positive = min(opts.Cache.Positive, directory.MaxReplyAge)
	d := &Directory{kind: opts.Kind, source: source, acceptsUnknown: opts.Cache.AcceptUnknown}
	d.Reason = status.ErrBadRequest.Withf("conversations are managed in an external directory (directory { kind: %s }): change them there", d.kind)
	if s, ok := source.(pingSource); ok {
		d.monitor = &monitor{pingSource: s}
		source = d.monitor
	}
	d.owners = newOwnerWatch(source, d.Generation, log)
	if d.Directory, err = cache.New(d.owners, opts.Cache); err != nil {
		return nil, errors.Join(err, source.Stop(context.Background()))
	}
	d.OnChange(d.owners.noteChange)
	return d, nil
}

// Check connects to the directory and reports configuration errors.
func (d *Directory) Check(ctx context.Context) error { return d.source.Check(ctx) }

// WebhookHandler returns the function that handles posted change notifications
// (httpsource.Source.HandleWebhook). It returns nil for other kinds of source and for a nil
// Directory.
func (d *Directory) WebhookHandler() func(http.Header, []byte) error {
	if s := d.httpSource(); s != nil {
		return s.HandleWebhook
	}
	return nil
}

// Stats returns the statistics of the source, or false for a nil Directory. It may send a probe.
func (d *Directory) Stats() (httpsource.Stats, bool) {
	if d != nil && d.monitor != nil {
		return d.monitor.Stats(), true
	}
	if s := d.httpSource(); s != nil {
		return s.Stats(), true
	}
	return httpsource.Stats{}, false
}

// AnswersLookups reports whether the source answers for at least one id. It may send a probe, and is
// false for a nil Directory.
func (d *Directory) AnswersLookups() bool {
	stats, ok := d.Stats()
	if !ok || stats.Down {
		return false
	}
	return d.monitor == nil || stats.Answered > 0 // until then, a monitor only pings
}

// Polling returns the result of postgres.Source.Polling. ok is false for other kinds and for a
// nil Directory.
func (d *Directory) Polling() (polling, ok bool) {
	if d != nil {
		if s, isDatabase := d.source.(*postgres.Source); isDatabase {
			return s.Polling()
		}
	}
	return false, false
}

// CertificateExpiries returns the result of postgres.Source.CertificateExpiries, and nothing for other
// kinds and for a nil Directory.
func (d *Directory) CertificateExpiries() []certificate.Expiry {
	if d != nil {
		if s, isDatabase := d.source.(*postgres.Source); isDatabase {
			return s.CertificateExpiries()
		}
	}
	return nil
}

func (d *Directory) httpSource() *httpsource.Source {
	if d == nil {
		return nil
	}
	s, _ := d.source.(*httpsource.Source)
	return s
}

// Start checks the configuration if the directory is reachable, and starts watching for
// changes.
func (d *Directory) Start(ctx context.Context) error { return d.source.Start(ctx, d.Directory) }

// Stop cancels lookups and stops watching for changes. It is safe to call twice, or without
// Start.
func (d *Directory) Stop(ctx context.Context) error {
	d.tasks.Stop()
	if d.monitor != nil {
		d.monitor.tasks.Stop()
	}
	return errors.Join(d.Directory.Stop(ctx), d.source.Stop(ctx))
}
