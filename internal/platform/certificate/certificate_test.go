package certificate_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
)

func writeFile(t *testing.T, path string, text []byte) {
	t.Helper()
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestReadRejectsInvalidPairs(t *testing.T) {
	dir := t.TempDir()
	ca := certificatetest.New(t, dir)
	cert, key := ca.Issue(t, time.Now().Add(time.Hour), "a.example")
	_, other := ca.Issue(t, time.Now().Add(time.Hour), "a.example")
	files := certificate.Files{Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem")}
	for _, tt := range []struct {
		name      string
		cert, key []byte
		mode      os.FileMode
		want      string // error substring; "" for success
	}{
		{"a pair", cert, key, 0o600, ""},
		{"group-readable key", cert, key, 0o640, ""},
		{"world-readable key", cert, key, 0o644, "is accessible to every user of this machine"},
		{"mismatched key", cert, other, 0o600, "does not match the certificate"},
		{"truncated certificate", cert[:len(cert)/2], key, 0o600, "are not a PEM key pair"},
		{"truncated key", cert, key[:len(key)/2], 0o600, "are not a PEM key pair"},
		{"swapped files", key, cert, 0o600, "are not a PEM key pair"},
		{"nothing", nil, nil, 0o600, "are not a PEM key pair"},
		{"a large file", make([]byte, 300<<10), key, 0o600, "is longer than"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			writeFile(t, files.Cert, tt.cert)
			writeFile(t, files.Key, tt.key)
			if err := os.Chmod(files.Key, tt.mode); err != nil {
				t.Fatal(err)
			}
			pair, err := certificate.Read(files)
			switch {
			case tt.want == "" && (err != nil || pair.Names()[0] != "a.example"):
				t.Errorf("%v", err)
			case tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)):
				t.Errorf("%v, want %q", err, tt.want)
			case err != nil && strings.Contains(err.Error(), strings.Split(string(key), "\n")[1]):
				t.Errorf("the error contains the key: %v", err)
			}
		})
	}
	if _, err := certificate.Read(certificate.Files{Cert: filepath.Join(dir, "none"), Key: files.Key}); err == nil {
		t.Error("a missing file was accepted")
	}
}

func TestProblemReportsUnusableCertificates(t *testing.T) {
	dir := t.TempDir()
	ca := certificatetest.New(t, dir)
	now := time.Now()
	read := func(until time.Time, names ...string) *certificate.Pair {
		cert, key := ca.Issue(t, until, names...)
		files := certificate.Files{Cert: filepath.Join(dir, "c"), Key: filepath.Join(dir, "k")}
		writeFile(t, files.Cert, cert)
		writeFile(t, files.Key, key)
		pair, err := certificate.Read(files)
		if err != nil {
			t.Fatal(err)
		}
		return pair
	}
	month := now.Add(30 * 24 * time.Hour)
	good := read(month, "a.example", "192.0.2.1")
	for _, tt := range []struct {
		pair *certificate.Pair
		at   time.Time
		want string
	}{
		{good, now, ""},
		{good, now.Add(-2 * time.Hour), "it is not valid before"},
		{good, month.Add(-15 * 24 * time.Hour), ""},
		{good, month.Add(-13 * 24 * time.Hour), "it expires soon"},
		{good, month, "it expired"},
		{read(month), now, "it covers no host name"},
	} {
		err := tt.pair.Problem(tt.at)
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.HasPrefix(err.Error(), tt.want)) {
			t.Errorf("at %v: %v, want %q", tt.at, err, tt.want)
		}
	}
	if got := strings.Join(good.Names(), " "); got != "a.example 192.0.2.1" {
		t.Errorf("names: %s", got)
	}
}

// startWithNewPair writes a pair for one.example and starts a store on it. It must run in a
// synctest bubble.
func startWithNewPair(t *testing.T, dir string, ca *certificatetest.Authority) (*certificate.Store, *logtest.Log) {
	t.Helper()
	ca.Write(t, dir, "one.example")
	return start(t, dir)
}

// start starts a store on the pair in dir.
func start(t *testing.T, dir string) (*certificate.Store, *logtest.Log) {
	t.Helper()
	log := &logtest.Log{}
	s, err := certificate.Open(certificate.Files{Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem")},
		slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	s.Start(t.Context())
	t.Cleanup(s.Stop)
	return s, log
}

func wantCurrent(t *testing.T, s *certificate.Store, want string) {
	t.Helper()
	time.Sleep(3 * time.Second)
	synctest.Wait()
	if got := s.Pair().Names()[0]; got != want {
		t.Errorf("in force: %s, want %s", got, want)
	}
	if c, err := s.Get(nil); err != nil || c.Leaf.DNSNames[0] != want {
		t.Errorf("Get returned another certificate: %v", err)
	}
}

func TestPartialUpdateKeepsCurrentPairAndLogsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		ca := certificatetest.New(t, t.TempDir())
		s, log := startWithNewPair(t, dir, ca)
		wantCurrent(t, s, "one.example")
		if got := log.String(); got != "" {
			t.Errorf("nothing has changed, and the log says %s", got)
		}
		cert, key := ca.Issue(t, time.Now().Add(time.Hour), "two.example")
		writeFile(t, filepath.Join(dir, "cert.pem"), cert)
		wantCurrent(t, s, "one.example")
		if n := strings.Count(log.String(), "keeping the current certificate"); n != 1 {
			t.Errorf("reported %d times: %s", n, log)
		}
		writeFile(t, filepath.Join(dir, "key.pem"), key)
		wantCurrent(t, s, "two.example")
		if n := strings.Count(log.String(), "reloaded the certificate"); n != 1 {
			t.Errorf("the reload was logged %d times: %s", n, log)
		}
		if !strings.Contains(log.String(), "it expires soon") {
			t.Errorf("no expiry warning for a one-hour certificate: %s", log)
		}
		writeFile(t, filepath.Join(dir, "cert.pem"), nil)
		wantCurrent(t, s, "two.example")
		writeFile(t, filepath.Join(dir, "cert.pem"), cert)
		wantCurrent(t, s, "two.example")
		writeFile(t, filepath.Join(dir, "cert.pem"), nil)
		wantCurrent(t, s, "two.example")
		if n := strings.Count(log.String(), "are not a PEM key pair"); n != 2 {
			t.Errorf("logged %d times, want 2: %s", n, log)
		}
	})
}

// Kubernetes mounts a directory through a symlink to a timestamped directory, and updates it by
// swapping the symlink.
func TestDirectorySymlinkSwapReloadsPair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		ca := certificatetest.New(t, t.TempDir())
		mount := func(name string) {
			if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
				t.Fatal(err)
			}
			ca.Write(t, filepath.Join(dir, name), name+".example")
			if err := os.Symlink(name, filepath.Join(dir, "..tmp")); err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(filepath.Join(dir, "..tmp"), filepath.Join(dir, "..data")); err != nil {
				t.Fatal(err)
			}
		}
		mount("one")
		for _, file := range []string{"cert.pem", "key.pem"} {
			if err := os.Symlink(filepath.Join("..data", file), filepath.Join(dir, file)); err != nil {
				t.Fatal(err)
			}
		}
		s, log := start(t, dir)
		mount("two")
		wantCurrent(t, s, "two.example")
		if strings.Contains(log.String(), "keeping the current") {
			t.Errorf("a partial update was observed: %s", log)
		}
	})
}
