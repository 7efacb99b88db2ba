package keyring_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/status"
)

func TestParseNameRejectsInvalidAndReservedNames(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"ci", "a", "indexer-2", "a_b", strings.Repeat("a", 32)} {
		if _, err := keyring.ParseName(name); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
	for _, name := range []string{
		"", "A", "Ci", "2a", "-a", "_a", "a.b", "a b", "a*", ">", "a>", "é", "a\n", "../a", "a/b", strings.Repeat("a", 33),
		"operator", "service", "system", "viewer", "issuer", "xkey", "token", "unknown", "server", "statuswire",
	} {
		if _, err := keyring.ParseName(name); !errors.Is(err, keyring.ErrInvalid) {
			t.Errorf("%q: error %v, want ErrInvalid", name, err)
		}
	}
}

func TestValidateRejectsInvalidKeys(t *testing.T) {
	t.Parallel()
	account, err := nkeys.CreateAccount()
	if err != nil {
		t.Fatal(err)
	}
	accountKey, err := account.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	good := keyring.Key{Name: "ci", Role: keyring.RoleService, Categories: []status.Category{"engine", "tool"}, Conversations: []keyring.Prefix{"acme-", "b"}, Public: newPublicKey(t), Created: time.Now()}
	if err := good.Validate(); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*keyring.Key){
		"no name":                      func(k *keyring.Key) { k.Name = "" },
		"no role":                      func(k *keyring.Key) { k.Role = "" },
		"another role":                 func(k *keyring.Key) { k.Role = "admin" },
		"no public key":                func(k *keyring.Key) { k.Public = "" },
		"an account's public key":      func(k *keyring.Key) { k.Public = accountKey },
		"truncated public key":         func(k *keyring.Key) { k.Public = k.Public[:50] },
		"invalid category":             func(k *keyring.Key) { k.Categories = []status.Category{"*"} },
		"duplicate category":           func(k *keyring.Key) { k.Categories = []status.Category{"tool", "tool"} },
		"a viewer with a category":     func(k *keyring.Key) { k.Role, k.Conversations = keyring.RoleViewer, nil },
		"an operator with a category":  func(k *keyring.Key) { k.Role, k.Conversations = keyring.RoleOperator, nil },
		"a viewer with a prefix":       func(k *keyring.Key) { k.Role, k.Categories = keyring.RoleViewer, nil },
		"duplicate prefix":             func(k *keyring.Key) { k.Conversations = []keyring.Prefix{"a", "a"} },
		"a prefix that covers another": func(k *keyring.Key) { k.Conversations = []keyring.Prefix{"acme-1", "b", "acme"} },
		"an empty prefix":              func(k *keyring.Key) { k.Conversations = []keyring.Prefix{""} },
		"a prefix with a wildcard":     func(k *keyring.Key) { k.Conversations = []keyring.Prefix{"acme-*"} },
		"a prefix of two tokens":       func(k *keyring.Key) { k.Conversations = []keyring.Prefix{"a.b"} },
		"too many prefixes":            func(k *keyring.Key) { k.Conversations = numberedPrefixes(keyring.MaxConversations + 1) },
		"too many pairs": func(k *keyring.Key) {
			k.Conversations = numberedPrefixes(keyring.MaxConversations)
			for i := range keyring.MaxPairs/keyring.MaxConversations - 1 {
				k.Categories = append(k.Categories, status.Category(fmt.Sprintf("c%d", i)))
			}
		},
		"too many categories":  func(k *keyring.Key) { k.Categories = make([]status.Category, keyring.MaxCategories+1) },
		"year beyond RFC 3339": func(k *keyring.Key) { k.Created = time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC) },
	} {
		k := good
		change(&k)
		if err := k.Validate(); !errors.Is(err, keyring.ErrInvalid) {
			t.Errorf("%s: error %v, want ErrInvalid", name, err)
		}
	}
}

// numberedPrefixes returns n prefixes that do not overlap.
func numberedPrefixes(n int) []keyring.Prefix {
	var all []keyring.Prefix
	for i := range n {
		all = append(all, keyring.Prefix(fmt.Sprintf("p%d-", i)))
	}
	return all
}

func TestParsePrefix(t *testing.T) {
	t.Parallel()
	for _, s := range []string{"a", "acme-", "-", "Acme_1", strings.Repeat("x", status.MaxConversationIDBytes)} {
		if p, err := keyring.ParsePrefix(s); string(p) != s || err != nil {
			t.Errorf("%q: %q, %v", s, p, err)
		}
	}
	for _, s := range []string{"", "acme-*", "acme.", ">", "a b", "acmé", "a\n", strings.Repeat("x", status.MaxConversationIDBytes+1)} {
		if p, err := keyring.ParsePrefix(s); !errors.Is(err, keyring.ErrInvalid) || p != "" {
			t.Errorf("%q: %q, %v; want ErrInvalid", s, p, err)
		}
	}
}

// A key's permissions must not depend on how a parser treats duplicate or differently cased
// fields.
func TestDecodeRejectsAmbiguousKeys(t *testing.T) {
	t.Parallel()
	p := newPublicKey(t)
	const created = `"created":"2024-01-19T12:00:00Z"`
	good := `{"name":"ci","role":"service","categories":["engine"],"public":"` + p + `",` + created + `}`
	if k, err := keyring.Decode("ci", []byte(good)); err != nil || k.Conversations != nil {
		t.Fatal(k, err)
	}
	limited := strings.Replace(good, `["engine"]`, `["engine"],"conversations":["acme-","b"]`, 1)
	if k, err := keyring.Decode("ci", []byte(limited)); err != nil || len(k.Conversations) != 2 {
		t.Fatal(k, err)
	}
	for desc, value := range map[string]string{
		"another name":              strings.Replace(good, `"ci"`, `"cd"`, 1),
		"a role twice":              strings.Replace(good, `"role":"service"`, `"role":"operator","role":"service"`, 1),
		"a role in capitals":        strings.Replace(good, `"role"`, `"Role"`, 1),
		"categories that is []":     strings.Replace(good, `["engine"]`, `[]`, 1),
		"empty conversations list":  strings.Replace(good, `["engine"]`, `["engine"],"conversations":[]`, 1),
		"conversations twice":       strings.Replace(limited, `"conversations"`, `"conversations":["c"],"conversations"`, 1),
		"conversations in capitals": strings.Replace(limited, `"conversations"`, `"Conversations"`, 1),
		"a wildcard category":       strings.Replace(good, `"engine"`, `"*"`, 1),
		"a wildcard prefix":         strings.Replace(limited, `"b"`, `">"`, 1),
		"an unknown role":           strings.Replace(good, `"service"`, `"root"`, 1),
		"trailing data":             good + ` {}`,
		"nothing":                   "",
		"a list":                    "[" + good + "]",
	} {
		if k, err := keyring.Decode("ci", []byte(value)); err == nil {
			t.Errorf("%s: it is read as %+v", desc, k)
		} else if strings.Contains(err.Error(), p) {
			t.Errorf("%s: the error quotes the value: %v", desc, err)
		}
	}
}

func TestDecodeAcceptsKeysFromOtherVersions(t *testing.T) {
	t.Parallel()
	value := `{"expires":1, "role":"service","name":"ci","categories":["tool","engine"],"conversations":["acme-","acme"],"public":"` + newPublicKey(t) + `","created":"2024-01-19T13:00:00+01:00"}`
	k, err := keyring.Decode("ci", []byte(value))
	if want := "service of engine, tool, for conversations that begin with acme, acme-"; err != nil || k.Rights() != want {
		t.Errorf("got %q, %v, want %q", k.Rights(), err, want)
	}
}

// A decoded key has the name that it is stored under, and survives a rewrite.
func FuzzDecode(f *testing.F) {
	const p = "UAJXYLQZK4KMPRGZMEOY6S3FRBOOKTXTXOTQLZ4D3IBA4IEJCPFQZS4L"
	f.Add("ci", []byte(`{"name":"ci","role":"viewer","public":"`+p+`","created":"2024-01-19T12:00:00Z"}`))
	f.Add("ci", []byte(`{"name":"ci","role":"service","categories":["engine"],"public":"`+p+`","created":"2024-01-19T12:00:00.123Z"}`))
	f.Add("ci", []byte(`{"name":"ci","role":"service","conversations":["acme-"],"public":"`+p+`","created":"2024-01-19T12:00:00Z"}`))
	f.Add("operator", []byte(`{"name":"operator","role":"operator"}`))
	f.Fuzz(func(t *testing.T, name string, data []byte) {
		k, err := keyring.Decode(name, data)
		if err != nil {
			return
		}
		if string(k.Name) != name {
			t.Fatalf("%q holds %+v", name, k)
		}
		again, err := keyring.Encode(k)
		if err != nil {
			t.Fatal(err)
		}
		if l, err := keyring.Decode(name, again); err != nil || !l.Equal(k) {
			t.Fatalf("%q is written as %q, %v", data, again, err)
		}
	})
}
