package identity_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/testutil/jwktest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// fileFixture is a running verifier with its key files in a temporary directory.
type fileFixture struct {
	t   *testing.T
	dir string
	log logtest.Log
	v   *identity.Verifier
}

// newFileFixture writes the files and starts a verifier that uses them.
func newFileFixture(t *testing.T, is identity.Issuer, texts map[string][]byte) *fileFixture {
	t.Helper()
	f := &fileFixture{t: t, dir: t.TempDir()}
	for name, text := range texts {
		f.write(name, text)
	}
	is.Name = "app"
	is.SecretFiles = slices.Clone(is.SecretFiles)
	for i, name := range is.SecretFiles {
		is.SecretFiles[i] = f.path(name)
	}
	if is.PublicKeyFile != "" {
		is.PublicKeyFile = f.path(is.PublicKeyFile)
	}
	f.v = newVerifier(t, identity.Options{Issuers: []identity.Issuer{is}, Logger: slog.New(slog.NewTextHandler(&f.log, nil))})
	f.v.Start()
	t.Cleanup(func() { _ = f.v.Stop(context.Background()) })
	return f
}

func (f *fileFixture) path(name string) string { return filepath.Join(f.dir, name) }

// write replaces a file atomically.
func (f *fileFixture) write(name string, text []byte) {
	f.t.Helper()
	testkit.Must(f.t, os.WriteFile(f.path(".new"), text, 0o600))
	testkit.Must(f.t, os.Rename(f.path(".new"), f.path(name)))
}

// acceptedSigners returns the ids of the signers whose tokens are accepted.
func (f *fileFixture) acceptedSigners(signers ...jwktest.Signer) (good []string) {
	f.t.Helper()
	for _, s := range signers {
		switch _, err := f.v.Verify(f.t.Context(), s.Sign(f.t, strings.Replace(neverExpiringClaims, "id", "app", 1), map[string]any{"name": s.ID})); {
		case err == nil:
			good = append(good, s.ID)
		case !errors.Is(err, identity.ErrWrongSignature):
			f.t.Errorf("%s: %v", s.ID, err)
		}
	}
	return good
}

func (f *fileFixture) expect(when string, want []string, signers ...jwktest.Signer) {
	f.t.Helper()
	time.Sleep(2 * time.Second)
	synctest.Wait()
	if got := f.acceptedSigners(signers...); !slices.Equal(got, want) {
		f.t.Errorf("%s: accepted are %q, want %q", when, got, want)
	}
}

func (f *fileFixture) wantLogCount(text string, want int) {
	f.t.Helper()
	if got := f.log.Count(text); got != want {
		f.t.Errorf("%d times %q, want %d, in\n%s", got, text, want, f.log.String())
	}
}

func secretOf(s jwktest.Signer) []byte { return append(slices.Clone(s.Private.([]byte)), '\n') }

var hs256 = []jwk.Algorithm{jwk.HS256}

func TestSecretRotationWithoutRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := jwktest.New(t, jwk.HS256, "a"), jwktest.New(t, jwk.HS256, "b")
		f := newFileFixture(t, identity.Issuer{Algorithms: hs256, SecretFiles: []string{"new", "old"}}, map[string][]byte{"new": secretOf(a), "old": secretOf(a)})
		f.expect("at first", []string{"a"}, a, b)
		f.write("new", secretOf(b))
		f.expect("with both", []string{"a", "b"}, a, b)
		f.write("old", secretOf(b))
		f.expect("when the old one has gone", []string{"b"}, a, b)
		f.wantLogCount("reloaded a token key file", 2)
		if text := f.log.String(); strings.Contains(text, string(a.Private.([]byte))) || strings.Contains(text, string(b.Private.([]byte))) {
			t.Errorf("the log shows a secret:\n%s", text)
		}
	})
}

func TestInvalidKeyFileKeepsPreviousKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := jwktest.New(t, jwk.HS256, "a"), jwktest.New(t, jwk.HS256, "b")
		f := newFileFixture(t, identity.Issuer{Algorithms: hs256, SecretFiles: []string{"s"}}, map[string][]byte{"s": secretOf(a)})
		times := 0
		for name, text := range map[string][]byte{"empty": nil, "short": []byte("short"), "too long": bytes.Repeat([]byte("s"), 65<<10)} {
			f.write("s", text)
			f.expect(name, []string{"a"}, a)
			f.expect(name+", a while later", []string{"a"}, a)
			times++
			f.wantLogCount("key file is invalid", times)
		}
		f.write("s", secretOf(b))
		testkit.Must(t, os.Chmod(f.path("s"), 0o644))
		f.expect("open to all", []string{"a"}, a, b)
		testkit.Must(t, os.Chmod(f.path("s"), 0o600))
		f.expect("open to its owner alone", []string{"b"}, a, b)
	})
}

// A file that is written in place is reloaded only after the writes stop.
func TestKeyFileIsReloadedAfterWritesSettle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := jwktest.New(t, jwk.HS256, "a"), jwktest.New(t, jwk.HS256, "b")
		f := newFileFixture(t, identity.Issuer{Algorithms: hs256, SecretFiles: []string{"s"}}, map[string][]byte{"s": secretOf(a)})
		whole := secretOf(b)
		for n := 33; n < len(whole); n++ { // each prefix is long enough to be a secret
			testkit.Must(t, os.WriteFile(f.path("s"), whole[:n], 0o600))
			time.Sleep(300 * time.Millisecond)
			synctest.Wait()
			if got := f.acceptedSigners(a); len(got) != 1 {
				t.Fatalf("the old secret was rejected after %d bytes of the new one were written", n)
			}
		}
		testkit.Must(t, os.WriteFile(f.path("s"), whole, 0o600))
		f.expect("whole", []string{"b"}, a, b)
	})
}

func TestDeletedKeyFileDropsKeysUnlessLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := jwktest.New(t, jwk.HS256, "a"), jwktest.New(t, jwk.HS256, "b")
		f := newFileFixture(t, identity.Issuer{Algorithms: hs256, SecretFiles: []string{"new", "old"}}, map[string][]byte{"new": secretOf(b), "old": secretOf(a)})
		testkit.Must(t, os.Remove(f.path("old")))
		f.expect("just after", []string{"a", "b"}, a, b)
		time.Sleep(5 * time.Second)
		f.expect("a while later", []string{"b"}, a, b)
		f.wantLogCount("is missing; its keys are no longer accepted", 1)
		testkit.Must(t, os.Remove(f.path("new")))
		time.Sleep(time.Minute)
		f.expect("without any file", []string{"b"}, a, b)
		f.wantLogCount("the issuer's only token key file", 1)
		f.write("old", secretOf(a))
		f.expect("when one is back", []string{"a", "b"}, a, b)
	})
}

// Kubernetes mounts a secret as a chain of symlinks and updates it by swapping the middle one.
func TestSymlinkSwapReloadsKeyFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := jwktest.New(t, jwk.HS256, "a"), jwktest.New(t, jwk.HS256, "b")
		dir := t.TempDir()
		for name, s := range map[string]jwktest.Signer{"..v1": a, "..v2": b} {
			testkit.Must(t, os.Mkdir(filepath.Join(dir, name), 0o700))
			testkit.Must(t, os.WriteFile(filepath.Join(dir, name, "s"), secretOf(s), 0o600))
		}
		testkit.Must(t, os.Symlink("..v1", filepath.Join(dir, "..data")))
		testkit.Must(t, os.Symlink(filepath.Join("..data", "s"), filepath.Join(dir, "s")))
		f := newFileFixture(t, identity.Issuer{Algorithms: hs256, SecretFiles: []string{filepath.Join("..", filepath.Base(dir), "s")}}, nil)
		f.expect("at first", []string{"a"}, a, b)
		testkit.Must(t, os.Symlink("..v2", filepath.Join(dir, "..tmp")))
		testkit.Must(t, os.Rename(filepath.Join(dir, "..tmp"), filepath.Join(dir, "..data")))
		testkit.Must(t, os.RemoveAll(filepath.Join(dir, "..v1")))
		f.expect("then", []string{"b"}, a, b)
	})
}

func TestPublicKeyFileRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := jwktest.New(t, jwk.ES256, "a"), jwktest.New(t, jwk.ES256, "b")
		f := newFileFixture(t, identity.Issuer{Algorithms: []jwk.Algorithm{jwk.ES256}, PublicKeyFile: "pem"}, map[string][]byte{"pem": a.PEM(t)})
		cached := a.Sign(t, strings.Replace(neverExpiringClaims, "id", "app", 1), nil)
		if _, err := f.v.Verify(t.Context(), cached); err != nil {
			t.Fatal(err)
		}
		f.write("pem", slices.Concat(a.PEM(t), b.PEM(t)))
		f.expect("with both", []string{"a", "b"}, a, b)
		f.write("pem", b.PEM(t)[:60])
		f.expect("cut off", []string{"a", "b"}, a, b)
		f.write("pem", b.PEM(t))
		f.expect("when the old one has gone", []string{"b"}, a, b)
		if _, err := f.v.Verify(t.Context(), cached); !errors.Is(err, identity.ErrWrongSignature) {
			t.Errorf("cached token of the old key: %v", err)
		}
		f.wantLogCount("ended keys\"=1", 1)
	})
}

func TestDeletedKeyFileDropsKeysWhenJWKSRemains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, a, b := &provider{}, jwktest.New(t, jwk.ES256, "a"), jwktest.New(t, jwk.ES256, "b")
		p.publish(t, b)
		path := writeTempFile(t, "pem", a.PEM(t))
		v := newVerifier(t, identity.Options{Issuers: []identity.Issuer{{Name: "id", NoAudience: true, Algorithms: []jwk.Algorithm{jwk.ES256}, PublicKeyFile: path, JWKS: testJWKS}}})
		v.SetFetch(p.read)
		v.Start()
		defer func() { _ = v.Stop(context.Background()) }()
		synctest.Wait()
		for _, s := range []jwktest.Signer{a, b} {
			if _, err := v.Verify(t.Context(), s.Sign(t, neverExpiringClaims, nil)); err != nil {
				t.Errorf("%s: %v", s.ID, err)
			}
		}
		testkit.Must(t, os.Remove(path))
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if _, err := v.Verify(t.Context(), a.Sign(t, neverExpiringClaims, nil)); err == nil {
			t.Error("the deleted file's key is still accepted")
		}
	})
}

func TestNewReportsMissingKeyFile(t *testing.T) {
	for _, is := range []identity.Issuer{
		{Name: "a", Algorithms: hs256, SecretFiles: []string{"nowhere"}},
		{Name: "a", Algorithms: []jwk.Algorithm{jwk.ES256}, PublicKeyFile: "nowhere"},
	} {
		if _, err := identity.New(identity.Options{Issuers: []identity.Issuer{is}}); err == nil || !strings.Contains(err.Error(), "nowhere: it cannot be read (no such file or directory)") {
			t.Errorf("got %v", err)
		}
	}
}
