package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// Low limits that the fuzzed connections can reach, and a short presence grace period.
const (
	fuzzCategories    = 8
	fuzzSubscriptions = 12
	fuzzChanges       = 40
	fuzzGrace         = 5 * time.Millisecond
)

// fuzzApp is an in-process app with its service, operator and system connections. All runs of a
// fuzz target share one, because it takes a second to start.
type fuzzApp struct {
	app      *app.App
	ws, http string
	metrics  string
	secret   []byte
	service  *nats.Conn
	js       nats.JetStreamContext
	operator *nats.Conn
	admin    *adminclient.Client
	system   *nats.Conn

	keepLinks bool

	runs   int // counter for unique user and conversation names
	dialed int // counter for unique connection names
	tokens int // number of tokens issued
	all    *fuzzApps
}

func startFuzzApp(dir string, keepLinks bool) (*fuzzApp, error) {
	set, err := keys.Load(dir)
	if err != nil {
		return nil, err
	}
	opts := app.Options{DataDir: dir, HTTP: "127.0.0.1:0"}
	opts.Engine.Listen = "127.0.0.1:0"
	opts.Callout.MaxCategories = fuzzCategories
	opts.Callout.CountWildcards = true
	opts.Callout.MaxSubscriptions = fuzzSubscriptions
	opts.Callout.ChangesPerMinute = fuzzChanges
	opts.Presence.Grace = fuzzGrace
	opts.Presence.Settle = time.Millisecond
	opts.Presence.Spacing = time.Millisecond
	opts.Gateway.KeepLinks = keepLinks
	opts.Gateway.CloseSpread = time.Millisecond
	opts.Gateway.SettleTimeout = grantLag // must not expire, even on a slow machine
	opts.Gateway.Limits.Operations = limit.Rule{Value: 100_000}
	opts.Gateway.Limits.Frames = limit.Rule{Value: 100_000} // operations are split into many frames
	opts.Gateway.Limits.UpgradesPerAddress = limit.Rule{Value: 1_000_000}
	opts.Gateway.Limits.GrantChanges = limit.Rule{Value: 10_000}
	opts.Gateway.Limits.ConnectionsPerUser = limit.Rule{Value: 100_000}
	opts.Gateway.Limits.ConnectionsPerAddress = limit.Rule{Value: 1_000_000}
	opts.Gateway.Limits.Upgrades = limit.Rule{Value: 1_000_000}
	opts.Gateway.Limits.FailedLogins = limit.Rule{Value: 1_000, DryRun: true}
	a := &fuzzApp{secret: set.TokenSecret, keepLinks: keepLinks}
	if a.app, err = app.New(opts); err != nil {
		return nil, err
	}
	if err := a.app.Start(context.Background()); err != nil {
		return nil, err
	}
	e := a.app.Endpoints()
	a.ws, a.http, a.metrics = e.WS, e.HTTP, e.Metrics
	if a.service, err = connectWithKey(e.NATS, keys.ServiceFile(dir)); err != nil {
		return nil, err
	}
	if a.js, err = a.service.JetStream(nats.MaxWait(testkit.WaitLimit)); err != nil {
		return nil, err
	}
	if a.operator, err = connectWithKey(e.NATS, keys.OperatorFile(dir), nats.CustomInboxPrefix(status.InboxOperator)); err != nil {
		return nil, err
	}
	if a.system, err = connectWithKey(e.NATS, keys.SystemFile(dir), nats.CustomInboxPrefix(status.InboxSystem)); err != nil {
		return nil, err
	}
	a.admin = adminclient.New(a.operator, admin.OperatorName)
	return a, nil
}

func connectWithKey(url, file string, opts ...nats.Option) (*nats.Conn, error) {
	key, err := nats.NkeyOptionFromSeed(file)
	if err != nil {
		return nil, err
	}
	return nats.Connect(url, append(opts, key, nats.Timeout(testkit.WaitLimit))...)
}

func (a *fuzzApp) stop() error {
	a.service.Close()
	a.operator.Close()
	a.system.Close()
	ctx, cancel := context.WithTimeout(context.Background(), lifecycleTimeout)
	defer cancel()
	return a.app.Stop(ctx)
}

// fuzzApps holds this process's apps, which start on first use.
type fuzzApps struct {
	dir        string
	apps       [2]*fuzzApp
	goroutines int // baseline without clients; 0 until measured
}

func newFuzzApps(t testing.TB) *fuzzApps {
	dir, err := os.MkdirTemp("", "statuswire-life-")
	if err != nil {
		t.Fatal(err)
	}
	all := &fuzzApps{dir: dir}
	t.Cleanup(func() {
		for _, a := range all.apps {
			if a == nil {
				continue
			}
			if err := a.stop(); err != nil {
				t.Error(err)
			}
		}
		_ = os.RemoveAll(dir)
	})
	return all
}

// get returns the app with the given "links" setting.
func (all *fuzzApps) get(t testing.TB, keepLinks bool) *fuzzApp {
	i := 0
	if keepLinks {
		i = 1
	}
	if all.apps[i] == nil {
		a, err := startFuzzApp(filepath.Join(all.dir, strconv.Itoa(i)), keepLinks)
		if err != nil {
			t.Fatal(err)
		}
		a.all = all
		all.apps[i], all.goroutines = a, 0
	}
	return all.apps[i]
}

func (a *fuzzApp) token(t testing.TB, user status.UserID, ttl time.Duration) string {
	a.tokens++
	token, err := identity.Issue(a.secret, user, ttl, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// presence returns the number of connections of each user present in the conversation.
func (a *fuzzApp) presence(c status.ConversationID) (map[status.UserID]int, error) {
	m, err := a.operator.Request("edge."+string(c)+".presence", nil, lifecycleTimeout)
	if err != nil {
		return nil, err
	}
	var reply struct {
		Members []struct {
			User        status.UserID `json:"user"`
			Connections int           `json:"connections"`
		} `json:"members"`
		Error json.RawMessage `json:"error"`
	}
	if err := json.Unmarshal(m.Data, &reply); err != nil || reply.Error != nil {
		return nil, fmt.Errorf("presence of %s: %s (%v)", c, m.Data, err)
	}
	all := map[status.UserID]int{}
	for _, member := range reply.Members {
		all[member.User] = member.Connections
	}
	return all, nil
}

// kickCalloutConn makes the NATS server close the callout connection with the given name.
func (a *fuzzApp) kickCalloutConn(name string) (found bool, err error) {
	m, err := a.system.Request("$SYS.REQ.SERVER.PING.CONNZ", []byte(`{"limit":4096}`), lifecycleTimeout)
	if err != nil {
		return false, err
	}
	var report struct {
		Server struct{ ID string }
		Data   struct {
			Connections []struct {
				CID  uint64
				Name string
			}
		}
	}
	if err := json.Unmarshal(m.Data, &report); err != nil {
		return false, err
	}
	for _, c := range report.Data.Connections {
		if c.Name != name {
			continue
		}
		found = true
		_, err := a.system.Request("$SYS.REQ.SERVER."+report.Server.ID+".KICK", fmt.Appendf(nil, `{"cid":%d}`, c.CID), lifecycleTimeout)
		if err != nil {
			return true, err
		}
	}
	return found, nil
}

// readMetrics returns the app's metrics by name.
func (a *fuzzApp) readMetrics() (map[string]int, error) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: lifecycleTimeout}
	r, err := client.Get(a.metrics)
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	all := map[string]int{}
	for lines := bufio.NewScanner(r.Body); lines.Scan(); {
		name, value, ok := strings.Cut(lines.Text(), " ")
		if n, err := strconv.ParseFloat(value, 64); ok && err == nil {
			all[name] = int(n)
		}
	}
	return all, nil
}
