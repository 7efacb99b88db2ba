package postgres

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// endpoint is a database address. It is replaced when its URL file changes.
type endpoint struct {
	target
	ctx         context.Context // canceled when replaced, or by Stop
	cancel      context.CancelFunc
	certificate *certificate.Store // see adoptCertificate
	baselines   sync.Map           // query text to the outcome cached by baseline
}

// connect opens a connection outside of the pool.
func (e *endpoint) connect(ctx context.Context, onNotification pgconn.NotificationHandler) (*pgconn.PgConn, error) {
	config := e.ConnConfig.Config.Copy()
	config.OnNotification = onNotification
	conn, err := pgconn.ConnectConfig(ctx, config)
	return conn, e.explain(err)
}

// urlSetting holds the current endpoint of a URL setting.
type urlSetting struct {
	atomic.Pointer[endpoint]
	setting   string // name used in errors
	path      string // URL file; "" for an inline URL
	variables []string
	file      *safefile.Watcher
}

// urlSettings returns the setting for queries, followed by the one for LISTEN if it is
// separate.
func (o Options) urlSettings() []*urlSetting {
	all := []*urlSetting{{setting: "url", variables: queryVariables}}
	if o.URLFile != "" {
		all[0].setting = "url_file"
		all[0].path = o.URLFile
	}
	if o.ListenURLFile != "" {
		all = append(all, &urlSetting{setting: "listen_url_file", path: o.ListenURLFile, variables: listenVariables})
	}
	return all
}

// set makes t the current endpoint and returns the previous one, if any.
func (s *urlSetting) set(ctx context.Context, t target, opts Options) *endpoint {
	t.ConnConfig.ConnectTimeout = opts.Timeout
	next := &endpoint{target: t, certificate: t.adoptCertificate(opts.Logger)}
	next.ctx, next.cancel = context.WithCancel(ctx)
	return s.Swap(next)
}

// read parses the file, or the URL if there is no file.
func (s *urlSetting) read(url string) (target, error) {
	if s.path == "" {
		return parseURL(url, s.variables)
	}
	return readURL(s.path, s.variables)
}

// beforeConnect directs a new pool connection to the current endpoint.
func (s *urlSetting) beforeConnect(_ context.Context, c *pgx.ConnConfig) error {
	*c = *s.Load().ConnConfig.Copy()
	return nil
}

// reloadLoop reloads the URL file whenever it changes, until Stop. Idle connections are then
// closed immediately, and busy ones after their query.
func (s *Source) reloadLoop(a *urlSetting) {
	for pause.For(s.tasks.Done(), safefile.PollInterval) {
		var t target
		found, err := a.file.Poll(func() (err error) {
			t, err = a.read("")
			return err
		})
		switch {
		case found == safefile.Unchanged:
		case found == safefile.Missing:
			s.opts.Logger.Error("directory database URL file is missing; keeping the last URL until restart", "file", a.path)
		case err != nil:
			s.opts.Logger.Error("changed directory database URL file is invalid; keeping the last URL", "file", a.path, "error", err)
		default:
			before := a.set(s.tasks.Context(), t, s.opts)
			if a == s.queries {
				s.pool.Reset()
			}
			before.cancel()
			s.opts.Logger.Info("reloaded the directory database URL", "file", a.path)
		}
	}
}
