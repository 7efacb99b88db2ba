package bench

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/platform/keys"
)

// profileLoad starts a server, and returns it with a function that loads it for about a second.
type profileLoad func(ctx context.Context, e *env, binary string) (*statuswireServer, func() error, error)

var profileLoads = map[string]profileLoad{
	"private":   statusLoad(Statuswire, Row{Sockets: 1000, Subjects: 1000, Rate: 8000}),
	"broadcast": statusLoad(Statuswire, Row{Sockets: 500, Subjects: 1, Rate: 100}),
	"http":      statusLoad(HTTP, Row{Sockets: 100, Subjects: 100, Rate: 2000}),
	"tokens":    tokenLoad,
	"logins":    loginLoad,
}

// RecordProfiles writes the server's CPU profiles under the main workloads, for profile-guided
// optimization.
//
// Deprecated: Only for the benchmark command. Use "go run ./bench/cmd".
func RecordProfiles(ctx context.Context, opts ProfileOptions) error {
	for name, load := range profileLoads {
		if err := recordProfile(ctx, opts, name, load); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func recordProfile(ctx context.Context, opts ProfileOptions, name string, load profileLoad) (err error) {
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return err
	}
	defer e.close(&err)
	e.settings = "admin_pprof: true\n"
	s, step, err := load(ctx, e, opts.Statuswire)
	if err != nil {
		return err
	}
	token, err := keys.ReadToken(keys.Dir(s.dir), "operator")
	if err != nil {
		return err
	}
	recording, done := context.WithCancel(ctx)
	defer done()
	var loader errgroup.Group
	loader.Go(func() (err error) {
		for err == nil && recording.Err() == nil {
			err = step()
		}
		return err
	})
	profile, err := fetch(ctx, http.MethodGet, fmt.Sprintf("%s/debug/pprof/profile?seconds=%d", s.endpoints.Admin, int(opts.Duration.Seconds())), bearer(token), nil)
	done()
	if err := cmp.Or(loader.Wait(), err, os.MkdirAll(opts.Dir, 0o755)); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(opts.Dir, name+".pprof"), profile, 0o644)
}

// statusLoad publishes plain statuses. name is Statuswire or HTTP.
func statusLoad(name string, row Row) profileLoad {
	return func(ctx context.Context, e *env, binary string) (*statuswireServer, func() error, error) {
		started, err := e.startServer(ctx, name, Options{Row: row, Statuswire: binary})
		if err != nil {
			return nil, nil, err
		}
		t := newTarget(name, started, row)
		step := func() error {
			_, err := t.measure(ctx, time.Second)
			return err
		}
		if s, ok := started.(*httpPublisher); ok { // its concurrent requests keep no order for sockets to check
			return s.statuswireServer, step, nil
		}
		return started.(*statuswireServer), step, t.openSockets(ctx, e)
	}
}

func tokenLoad(ctx context.Context, e *env, binary string) (*statuswireServer, func() error, error) {
	opts := TokensOptions{Runs: 400, Rate: 50, Duration: time.Second}
	row := Row{Sockets: opts.Runs, Subjects: opts.Runs}
	s, err := e.startStatuswire(ctx, Statuswire, Options{Row: row, Statuswire: binary})
	if err != nil {
		return nil, nil, err
	}
	t := &tokensTarget{}
	if t.readers, err = e.startTextReaders(ctx, row, nil, s); err == nil {
		t.write, err = e.startGoWorker(ctx, cluster{s}, opts)
	}
	return s, func() error { return t.deliver(ctx, opts, opts.Rate) }, err
}

// loginLoad logs each user in once, with a conversation of their own.
func loginLoad(ctx context.Context, e *env, binary string) (*statuswireServer, func() error, error) {
	const users, perSecond = 10_000, 500
	s, next := e.newStatuswire(Statuswire, binary, users), 0
	if err := s.startForLoad(ctx, e.settings); err != nil {
		return nil, nil, err
	}
	login := func(int) error {
		next = (next + 1) % users
		token, err := s.token(userName(next))
		if err == nil {
			_, _, err = s.timeLogin(token, subjectOf(next), requestTimeout)
		}
		return err
	}
	err := s.importConversations(ctx, privateConversations(users, users))
	err = cmp.Or(err, s.publish(0, appendStatus(nil, 0, 0)), s.flush(ctx)) // a real stream is not empty
	return s, func() error { return onTicks(ctx, time.Second/perSecond, perSecond, login) }, err
}
