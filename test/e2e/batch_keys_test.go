//go:build e2e

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// keyProbe publishes to the same targets, "<conversation>.<category>", in several ways. Each method returns
// the targets that took the status.
type keyProbe struct {
	t       *testing.T
	s       *statuswire
	targets []string
}

func (p keyProbe) status(target string) (conversation, body string) {
	conversation, category, _ := strings.Cut(target, ".")
	return conversation, fmt.Sprintf(`{"category":%q,"text":"x"}`, category)
}

func (p keyProbe) batch() string {
	var items []string
	for _, target := range p.targets {
		conversation, body := p.status(target)
		items = append(items, fmt.Sprintf(`{"conversation":%q,"status":%s}`, conversation, body))
	}
	return "[" + strings.Join(items, ",") + "]"
}

func (p keyProbe) storedByBatch(reply []byte) (stored []string) {
	var parsed struct{ Results []publishReply }
	testkit.Must(p.t, json.Unmarshal(reply, &parsed))
	for i, result := range parsed.Results {
		if result.Seq != 0 {
			stored = append(stored, p.targets[i])
		}
	}
	return stored
}

func (p keyProbe) request(nc *nats.Conn, subject, body string) []byte {
	if !isAllowed(p.t, nc, "pub "+subject) {
		return status.ErrNotGranted.Response()
	}
	reply, err := nc.Request(subject, []byte(body), testkit.WaitLimit)
	if errors.Is(err, nats.ErrNoResponders) { // the key has another account
		return status.ErrNotGranted.Response()
	}
	testkit.Must(p.t, err)
	return reply.Data
}

func (p keyProbe) overNATS(nc *nats.Conn, key string) (singly, batched []string) {
	for _, target := range p.targets {
		if _, body := p.status(target); status.ErrorOf(p.request(nc, "status."+target, body)) == nil {
			singly = append(singly, target)
		}
	}
	return singly, p.storedByBatch(p.request(nc, "act.~batch."+key, p.batch()))
}

func (p keyProbe) overHTTP(token string) (singly, batched []string) {
	for _, target := range p.targets {
		if conversation, body := p.status(target); (httpPublisher{p.s, token, conversation}).post(p.t, body).Code == 200 {
			singly = append(singly, target)
		}
	}
	request, err := http.NewRequestWithContext(p.t.Context(), http.MethodPost, p.s.HTTP+"/v1/statuses", strings.NewReader(p.batch()))
	testkit.Must(p.t, err)
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := p.s.client().Do(request)
	testkit.Must(p.t, err)
	defer response.Body.Close()
	reply, err := io.ReadAll(response.Body)
	testkit.Must(p.t, err)
	return singly, p.storedByBatch(reply)
}

func TestBatchHasThePermissionsOfSingleStatuses(t *testing.T) {
	t.Parallel()
	conf := filepath.Join(t.TempDir(), "nats.conf")
	testkit.Must(t, os.WriteFile(conf, []byte(`accounts { STATUS { users: [
		{ nkey: $SERVICE_KEY, permissions: { publish: { deny: ["submit.*.secret.*"] } } }
		{ user: own, password: own }
	] } }`), 0o600))
	s := startStatuswire(t, "--nats", conf)
	p := keyProbe{t: t, s: s, targets: []string{"unknown.engine", "c1._run", "c1.nope"}}
	var builtIn httpPublisher
	for _, conversation := range []string{"c1", "acme-1", "acme", "secret"} {
		builtIn = newHTTPPublisher(t, s, conversation)
		p.targets = append(p.targets, conversation+".engine", conversation+".tool")
	}
	check := func(key string, want int, nc *nats.Conn, token string) {
		if singly, batched := p.overNATS(nc, key); len(singly) != want || !slices.Equal(singly, batched) {
			t.Errorf("%s over NATS: singly %v, in a batch %v; want the same %d", key, singly, batched, want)
		}
		if singly, batched := p.overHTTP(token); len(singly) != want || !slices.Equal(singly, batched) {
			t.Errorf("%s over HTTP: singly %v, in a batch %v; want the same %d", key, singly, batched, want)
		}
		for _, other := range []string{"service", "unlimited"} {
			if other != key && len(p.storedByBatch(p.request(nc, "act.~batch."+other, p.batch()))) > 0 {
				t.Errorf("%s can send a batch as %s", key, other)
			}
		}
	}
	for _, kind := range []struct {
		key, flags string
		targets    int
	}{
		{"unlimited", "service", 6},
		{"acting", "service --act-for-users", 6},
		{"category", "service --category engine", 3},
		{"prefix", "service --conversation acme-", 2},
		{"both", "service --category tool --conversation acme --conversation c", 3},
		{"boss", "operator", 0},
		{"eye", "viewer", 0},
		{"backend", "manager", 0},
		{"app", "responder", 0},
	} {
		s.run(t, strings.Fields("key create "+kind.key+" --role "+kind.flags)...)
		nc, _ := connectNamed(t, s, kind.key)
		bearer := struct{ Token string }{s.run(t, "token", "--user", "alice")} // a responder has no token, so try a user's
		if kind.flags != "responder" {
			out := s.run(t, strings.Fields("key create http-"+kind.key+" --bearer --json --role "+kind.flags)...)
			testkit.Must(t, json.Unmarshal([]byte(out), &bearer))
		}
		check(kind.key, kind.targets, nc, bearer.Token)
	}
	quiet := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
	check("service", 6, connectAs(t, s, "service", quiet), builtIn.token)

	own, err := nats.Connect(s.NATS, nats.UserInfo("own", "own"), quiet)
	testkit.Must(t, err)
	defer own.Close()
	if singly, batched := p.overNATS(own, "service"); len(singly) != 8 || len(batched) > 0 {
		t.Errorf("a user of nats.conf: singly %v, in the batch of a key %v", singly, batched)
	}
}
