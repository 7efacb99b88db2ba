//go:build integration

package adminservice_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/adminservice"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// withKeys adds a keyring and the built-in keys to the fixture.
func withKeys(t testing.TB) func(*fixture, *adminservice.Options) {
	return func(h *fixture, opts *adminservice.Options) {
		ring := keyring.New(h.connectAs(t, natsconf.ComponentKeys), keyring.Options{})
		testkit.Must(t, ring.Start(t.Context()))
		t.Cleanup(func() { stop(t, ring.Stop) })
		public, err := h.keys.Operator.PublicKey()
		testkit.Must(t, err)
		opts.Keyring = ring
		opts.BuiltInKeys = []adminservice.BuiltInKey{{Name: "operator", Role: "operator", Public: public}, {Name: "service", Role: "service", Public: newPublicKey(t)}}
	}
}

func newPublicKey(t testing.TB) string {
	t.Helper()
	kp, err := nkeys.CreateUser()
	testkit.Must(t, err)
	public, err := kp.PublicKey()
	testkit.Must(t, err)
	return public
}

func TestKeyCreateListRevoke(t *testing.T) {
	t.Parallel()
	recorded := &auditRecorder{}
	h := start(t, adminservice.Options{Audit: recorded}, withKeys(t))
	ctx := t.Context()
	ci := admin.CreateKeyRequest{Name: "ci", Role: "service", Categories: []status.Category{"tool", "engine"}, Public: newPublicKey(t)}
	created, err := h.client.CreateKey(ctx, ci)
	testkit.Must(t, err)
	if created.Name != "ci" || created.Role != "service" || fmt.Sprint(created.Categories) != "[engine tool]" || created.Public != ci.Public || created.Created.IsZero() {
		t.Errorf("made %+v", created)
	}
	if again, err := h.client.CreateKey(ctx, ci); err != nil || !again.Created.Equal(created.Created) {
		t.Errorf("repeated create: %+v, %v; want the same key", again, err)
	}
	list, err := h.client.Keys(ctx)
	testkit.Must(t, err)
	if len(list) != 3 || list[0].Name != "operator" || !list[0].BuiltIn || list[2].Name != "ci" || list[2].BuiltIn {
		t.Errorf("listed %+v", list)
	}
	revoked, err := h.client.EndKey(ctx, "ci")
	testkit.Must(t, err)
	if revoked.Public != ci.Public {
		t.Errorf("ended %+v", revoked)
	}
	list, err = h.client.Keys(ctx)
	testkit.Must(t, err)
	if len(list) != 2 {
		t.Errorf("keys after revocation: %+v", list)
	}
	want := "key_created by operator:   key created: ci, service of engine, tool|key_created by operator:   key created: ci, service of engine, tool|key_ended by operator:   key ended: ci"
	if got := strings.Join(recorded.reasons(), "|"); got != want {
		t.Errorf("recorded %q, want %q", got, want)
	}
}

func TestKeyListPagination(t *testing.T) {
	t.Parallel()
	h := start(t, adminservice.Options{}, withKeys(t))
	const n = 1205
	for i := range n {
		_, err := h.client.CreateKey(t.Context(), admin.CreateKeyRequest{Name: fmt.Sprintf("k%04d", i), Role: "viewer", Public: newPublicKey(t)})
		testkit.Must(t, err)
	}
	list, err := h.client.Keys(t.Context())
	testkit.Must(t, err)
	if len(list) != n+2 || list[2].Name != "k0000" || list[n+1].Name != "k1204" {
		t.Errorf("there are %d, want %d", len(list), n+2)
	}
	for limit, want := range map[int]string{1: "operator", 2: "operator service", 3: "operator service k0000"} {
		var page struct {
			Keys []admin.KeyInfo
			More bool
		}
		m, err := h.nc.Request("admin.key.list", fmt.Appendf(nil, `{"limit":%d}`, limit), testkit.WaitLimit)
		testkit.Must(t, err)
		testkit.Must(t, json.Unmarshal(m.Data, &page))
		var names []string
		for _, k := range page.Keys {
			names = append(names, k.Name)
		}
		if strings.Join(names, " ") != want || !page.More {
			t.Errorf("limit %d: %v, more %v", limit, names, page.More)
		}
	}
}

func TestInvalidKeyRequestsAreRejected(t *testing.T) {
	t.Parallel()
	recorded := &auditRecorder{}
	h := start(t, adminservice.Options{Audit: recorded, KeyAvailable: func(k keyring.Key) error {
		if k.Role == keyring.RoleOperator {
			return errors.New("nats.conf has no such user")
		}
		return nil
	}}, withKeys(t))
	operator, err := h.keys.Operator.PublicKey()
	testkit.Must(t, err)
	seed, err := h.keys.Operator.Seed()
	testkit.Must(t, err)
	_, err = h.client.CreateKey(t.Context(), admin.CreateKeyRequest{Name: "taken", Role: "viewer", Public: newPublicKey(t)})
	testkit.Must(t, err)
	for _, c := range []struct {
		name    string
		request admin.CreateKeyRequest
		want    error
		text    string
	}{
		{"no name", admin.CreateKeyRequest{Role: "viewer", Public: newPublicKey(t)}, admin.ErrKeyInvalid, "a letter first"},
		{"wildcard name", admin.CreateKeyRequest{Name: "*", Role: "viewer", Public: newPublicKey(t)}, admin.ErrKeyInvalid, `"*"`},
		{"name of a built-in key", admin.CreateKeyRequest{Name: "operator", Role: "viewer", Public: newPublicKey(t)}, admin.ErrKeyInvalid, "reserved for a built-in key"},
		{"public key of a built-in key", admin.CreateKeyRequest{Name: "me", Role: "viewer", Public: operator}, admin.ErrKeyExists, "operator"},
		{"unknown role", admin.CreateKeyRequest{Name: "a", Role: "root", Public: newPublicKey(t)}, admin.ErrKeyInvalid, `"root"`},
		{"role missing from nats.conf", admin.CreateKeyRequest{Name: "a", Role: "operator", Public: newPublicKey(t)}, admin.ErrKeyInvalid, "no such user"},
		{"no public key", admin.CreateKeyRequest{Name: "a", Role: "viewer"}, admin.ErrKeyInvalid, "public key"},
		{"seed instead of a public key", admin.CreateKeyRequest{Name: "a", Role: "viewer", Public: string(seed)}, admin.ErrKeyInvalid, "public key"},
		{"a viewer with categories", admin.CreateKeyRequest{Name: "a", Role: "viewer", Categories: []status.Category{"engine"}, Public: newPublicKey(t)}, admin.ErrKeyInvalid, "only service keys"},
		{"invalid category", admin.CreateKeyRequest{Name: "a", Role: "service", Categories: []status.Category{"*"}, Public: newPublicKey(t)}, admin.ErrKeyInvalid, `"*"`},
		{"duplicate name", admin.CreateKeyRequest{Name: "taken", Role: "viewer", Public: newPublicKey(t)}, admin.ErrKeyExists, `"taken"`},
	} {
		_, err := h.client.CreateKey(t.Context(), c.request)
		if !errors.Is(err, c.want) || !strings.Contains(fmt.Sprint(err), c.text) {
			t.Errorf("%s: error %v, want %v with %q", c.name, err, c.want, c.text)
		}
		if strings.Contains(fmt.Sprint(err), string(seed[:20])) {
			t.Errorf("%s: the error shows the seed: %v", c.name, err)
		}
	}
	for name, want := range map[string]error{"nobody": admin.ErrKeyNotFound, "operator": admin.ErrKeyBuiltIn, "*": admin.ErrKeyInvalid, "": admin.ErrKeyInvalid} {
		if _, err := h.client.EndKey(t.Context(), name); !errors.Is(err, want) {
			t.Errorf("end %q: error %v, want %v", name, err, want)
		}
	}
	if got := recorded.reasons(); len(got) != 1 {
		t.Errorf("recorded %q, want only the successful create", got)
	}
}
