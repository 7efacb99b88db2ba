package postgres

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/statuswire/statuswire/internal/platform/filewatch"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// place is where a database is, until its URL file changes.
type endpoint struct {
	target
	ctx       context.Context // ends when there is another place, or with Stop
	cancel    context.CancelFunc
	baselines sync.Map // of decide: from the text of a query to its baseline
}

// connect opens a connection outside of the pool.
func (p *endpoint) connect(ctx context.Context, onNotification pgconn.NotificationHandler) (*pgconn.PgConn, error) {
	config := p.ConnConfig.Config.Copy()
	config.OnNotification = onNotification
	return pgconn.ConnectConfig(ctx, config)
}

// address is the current place of a URL setting.
type urlSetting struct {
	atomic.Pointer[endpoint]
	setting   string // its name in errors
	path      string // of the URL file; "" for a URL in the settings
	variables []string
	file      *filewatch.Watcher
}

// addresses returns that of the queries and, if it is another one, that of LISTEN.
func (o Options) urlSettings() []*urlSetting {
	all := []*urlSetting{{setting: "url", variables: queryVariables}}
	if o.URLFile != "" {
		all[0].setting, all[0].path = "url_file", o.URLFile
	}
	if o.ListenURLFile != "" {
		all = append(all, &urlSetting{setting: "listen_url_file", path: o.ListenURLFile, variables: listenVariables})
	}
	return all
}

// Warnings returns what is allowed but unsafe in the URLs. It does not connect.
func (o Options) Warnings() (all []error) {
	for _, a := range o.urlSettings() {
		if t, err := a.read(o.URL); err == nil && t.tlsWarning() != nil {
			all = append(all, t.tlsWarning())
		}
	}
	return all
}

// set makes the target the current place, and returns the place before it, if any.
func (a *urlSetting) set(ctx context.Context, t target, timeout time.Duration) *endpoint {
	t.ConnConfig.ConnectTimeout = timeout
	next := &endpoint{target: t}
	next.ctx, next.cancel = context.WithCancel(ctx)
	return a.Swap(next)
}

// read parses the file, or the URL if there is no file.
func (a *urlSetting) read(url string) (target, error) {
	if a.path == "" {
		return parseURL(url, a.variables)
	}
	return readURL(a.path, a.variables)
}

// beforeConnect sends a new connection of the pool to the current place.
func (a *urlSetting) beforeConnect(_ context.Context, c *pgx.ConnConfig) error {
	*c = *a.Load().ConnConfig.Copy()
	return nil
}

// follow reads the URL file again when it has changed, until Stop. Idle connections are
// closed then, and busy ones when their query has ended.
func (s *Source) reloadLoop(a *urlSetting) {
	for pause.For(s.tasks.Done(), filewatch.PollInterval) {
		var t target
		var err error
		found := a.file.Poll(func() { t, err = a.read("") })
		switch {
		case found == filewatch.Unchanged:
		case found == filewatch.Missing:
			s.opts.Logger.Error("directory database URL file is missing; keeping the last URL until restart", "file", a.path)
		case err != nil:
			s.opts.Logger.Error("changed directory database URL file is invalid; keeping the last URL", "file", a.path, "error", err)
		default:
			before := a.set(s.tasks.Context(), t, s.opts.Timeout)
			if a == s.queries {
				s.pool.Reset()
			}
			before.cancel()
			s.opts.Logger.Info("reloaded the directory database URL", "file", a.path)
			if err := t.tlsWarning(); err != nil {
				s.opts.Logger.Warn("the new URL of the directory's database is unsafe", "error", err)
			}
		}
	}
}
