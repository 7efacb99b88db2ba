package bearer_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// store holds the state that the nodes of a cluster share.
type store struct {
	engine *engine.Engine
	keys   *keys.Set
}

func newStore(t *testing.T) store {
	set, err := keys.Create(t.TempDir() + "/keys")
	testkit.Must(t, err)
	return store{enginetest.Start(t, enginetest.OptionsIn(t, t.TempDir())), set}
}

type node struct {
	*bearer.Authenticator
	ring *keyring.Ring
	dir  string
}

func (s store) node(t *testing.T, dir, readOnlyDir string) node {
	t.Helper()
	ring := keyring.New(enginetest.Connect(t, s.engine, natsconf.ComponentKeys), keyring.Options{})
	a := bearer.New(ring, bearer.Options{Keys: s.keys, Dir: dir, ReadOnlyDir: readOnlyDir})
	testkit.Must(t, ring.Start(t.Context()))
	t.Cleanup(func() { testkit.Must(t, ring.Stop(context.Background())) })
	testkit.Must(t, a.Start(t.Context()))
	return node{a, ring, dir}
}

func (n node) authenticate(headers ...string) (bearer.Identity, *httpapi.Error) {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.Header["Authorization"] = headers
	return n.Authenticate(r)
}

func (n node) accepts(token string) bool {
	_, refusal := n.authenticate("Bearer " + token)
	return refusal == nil
}

// watch returns a function that waits until the token's WhileValid context is canceled.
func (n node) watch(t *testing.T, token string) (wantRevoked func()) {
	t.Helper()
	id, refusal := n.authenticate("Bearer " + token)
	// Without a cluster, a ring cannot ask a leader for another ring's recent writes, so poll.
	for deadline := time.Now().Add(15 * time.Second); refusal != nil; id, refusal = n.authenticate("Bearer " + token) {
		if time.Now().After(deadline) {
			t.Fatal(refusal.Err)
		}
		time.Sleep(time.Millisecond)
	}
	ctx, cancel := n.WhileValid(t.Context(), id)
	t.Cleanup(cancel)
	testkit.Must(t, ctx.Err())
	return func() {
		t.Helper()
		select {
		case <-ctx.Done():
		case <-time.After(15 * time.Second):
		}
		if !errors.Is(context.Cause(ctx), bearer.ErrRevoked) || !errors.Is(n.Check(t.Context(), id), bearer.ErrRevoked) || n.accepts(token) {
			t.Fatalf("the token is still valid: %v", context.Cause(ctx))
		}
	}
}

func tokenIn(t *testing.T, dir, name string) string {
	t.Helper()
	token, err := keys.ReadToken(dir, name)
	testkit.Must(t, err)
	return token
}

func TestNodesShareBuiltInTokensAndTheirRotation(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	a, b := s.node(t, t.TempDir(), ""), s.node(t, t.TempDir(), "")
	for _, name := range keys.TokenKeys() {
		old := tokenIn(t, a.dir, name)
		if info, err := os.Stat(keys.TokenFile(a.dir, name)); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
			t.Errorf("%s.token: %v, %v", name, info, err)
		}
		if id, refusal := b.authenticate("Bearer " + old); refusal != nil || string(id.Key.Role) != name || old != tokenIn(t, b.dir, name) {
			t.Fatalf("%s on another node: %+v, %+v", name, id.Key, refusal)
		}
		wantRevoked := b.watch(t, old)
		_, fresh, err := a.Rotate(t.Context(), keyring.Name(name))
		testkit.Must(t, err)
		wantRevoked()
		if !b.accepts(fresh) || a.accepts(old) || tokenIn(t, a.dir, name) != fresh {
			t.Errorf("%s: the rotation is not in effect", name)
		}
		if late := s.node(t, t.TempDir(), ""); tokenIn(t, late.dir, name) != fresh || late.accepts(old) {
			t.Errorf("%s: a new node has the old token", name)
		}
		lost := store{newStore(t).engine, s.keys}.node(t, a.dir, "")
		if lost.accepts(old) || !lost.accepts(fresh) {
			t.Errorf("%s: an empty store revives the old token", name)
		}
	}
	if listed := a.ring.Page("", 10); len(listed) != 0 {
		t.Errorf("generations are listed as keys: %+v", listed)
	}
}

func TestRotationAndRevocationInvalidateNamedToken(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	a, b := s.node(t, t.TempDir(), ""), s.node(t, t.TempDir(), "")
	token := keys.NewToken("my_ci")
	_, err := a.ring.Create(t.Context(), keyring.Key{Name: "my_ci", Role: keyring.RoleService, Conversations: []keyring.Prefix{"acme-"}, TokenHash: keys.HashToken(token)})
	testkit.Must(t, err)
	wantRevoked := b.watch(t, token)
	_, token, err = a.Rotate(t.Context(), "my_ci")
	testkit.Must(t, err)
	wantRevoked()
	if id, _ := b.authenticate("Bearer " + token); !id.Key.MayPublish("acme-1", "engine") || id.Key.MayPublish("other", "engine") {
		t.Errorf("the limits after a rotation: %+v", id.Key)
	}
	wantRevoked = b.watch(t, token)
	_, err = a.ring.End(t.Context(), "my_ci")
	testkit.Must(t, err)
	wantRevoked()
	if _, _, err := a.Rotate(t.Context(), "my_ci"); !errors.Is(err, keyring.ErrNotFound) {
		t.Errorf("rotating a revoked key: %v", err)
	}
}

func TestAuthenticateAcceptsOnlyKeyTokens(t *testing.T) {
	t.Parallel()
	n := newStore(t).node(t, t.TempDir(), "")
	token := tokenIn(t, n.dir, "service")
	for _, header := range []string{"bearer " + token, "Bearer  \ufeff" + token} {
		if _, refusal := n.authenticate(header); refusal != nil {
			t.Errorf("%.12q: %v", header, refusal.Err)
		}
	}
	for name, headers := range map[string][]string{
		"none":           nil,
		"another scheme": {"Basic " + token},
		"twice":          {"Bearer " + token, "Bearer " + token},
		"a JWT":          {"Bearer eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhbGljZSJ9.c2ln"},
		"cut short":      {"Bearer " + token[:len(token)-1]},
		"renamed":        {"Bearer " + strings.Replace(token, "service", "operator", 1)},
		"random":         {"Bearer " + keys.NewToken("operator")},
		"unknown key":    {"Bearer " + keys.NewToken("nobody")},
		"system":         {"Bearer " + keys.NewToken("system")},
		"invalid name":   {"Bearer " + keys.NewToken("a b.>")},
		"long name":      {"Bearer " + keys.NewToken(strings.Repeat("a", 8000))},
	} {
		if _, refusal := n.authenticate(headers...); refusal == nil || refusal.Err.Code != 401 || strings.Contains(refusal.Err.Error(), token[20:40]) {
			t.Errorf("%s: %+v", name, refusal)
		}
	}
}

func TestHandEditedTokenFiles(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	first, err := s.keys.Token("service", 0)
	testkit.Must(t, err)
	rotated, err := s.keys.Token("service", 7)
	testkit.Must(t, err)
	own, mounted := t.TempDir(), t.TempDir()
	saved := "\ufeff" + rotated + "\r\n"
	testkit.Must(t, os.WriteFile(keys.TokenFile(mounted, "service"), []byte(saved), 0o400))
	testkit.Must(t, os.WriteFile(keys.TokenFile(own, "operator"), []byte("my own password\n"), 0o600))
	n := s.node(t, own, mounted)
	if !n.accepts(rotated) || n.accepts(first) {
		t.Error("a token file with a byte order mark and CRLF was not read")
	}
	if n.accepts("my own password") || !n.accepts(tokenIn(t, own, "operator")) {
		t.Error("a file without a valid token was not replaced")
	}
	if _, err := os.Stat(keys.TokenFile(own, "service")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a current token was copied out of the read-only directory: %v", err)
	}
	_, fresh, err := n.Rotate(t.Context(), "service")
	testkit.Must(t, err)
	if text, _ := os.ReadFile(keys.TokenFile(mounted, "service")); string(text) != saved || tokenIn(t, own, "service") != fresh {
		t.Error("the rotated token belongs in the node's own directory")
	}
}

func FuzzTokenName(f *testing.F) {
	f.Add(keys.NewToken("a_b"))
	f.Add("swk__")
	f.Fuzz(func(t *testing.T, token string) {
		if name, ok := keys.TokenName(token); ok && (name == "" || len(keys.NewToken(name)) != len(token) || !strings.HasPrefix(token, keys.TokenPrefix+name+"_")) {
			t.Errorf("%q has the name %q", token, name)
		}
	})
}
