//go:build e2e

package e2e

import (
	"fmt"
	"io"
	"net"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/certificatetest"
	"github.com/statuswire/statuswire/internal/testutil/pgtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// forwardFromOwnAddress makes a loopback server reachable under one of this machine's other addresses.
func forwardFromOwnAddress(t *testing.T, to string) *net.TCPAddr {
	t.Helper()
	addresses, err := net.InterfaceAddrs()
	testkit.Must(t, err)
	for _, a := range addresses {
		own, ok := a.(*net.IPNet)
		if !ok || !own.IP.IsGlobalUnicast() {
			continue
		}
		listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: own.IP})
		testkit.Must(t, err)
		t.Cleanup(func() { listener.Close() })
		go func() { // exits when the listener closes
			for from, err := listener.Accept(); err == nil; from, err = listener.Accept() {
				go forwardConnection(from, to)
			}
		}()
		return listener.Addr().(*net.TCPAddr)
	}
	t.Fatal("this machine has only loopback addresses")
	return nil
}

func forwardConnection(from net.Conn, address string) {
	defer from.Close()
	to, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		defer to.Close()
		_, _ = io.Copy(to, from)
	}()
	_, _ = io.Copy(from, to)
}

func TestRemotePostgresNeedsVerifiedTLSByDefault(t *testing.T) {
	t.Parallel()
	pg := pgtest.Start(t)
	database, err := url.Parse(pg.Database(t, "team"))
	testkit.Must(t, err)
	database.RawQuery = ""
	local := database.String()
	address := forwardFromOwnAddress(t, database.Host)
	database.Host = address.String()
	remote := database.String()

	configure := func(queries, listen string) string {
		dir := t.TempDir()
		writePrivate(t, dir, map[string]string{"listen.url": listen, "statuswire.conf": fmt.Sprintf(
			`directory { kind: postgres, timeout: 10s, url: %q, listen: changes, listen_url_file: "listen.url", access: "select 1 where $1::text = $2::text" }`,
			queries,
		)})
		return filepath.Join(dir, "statuswire.conf")
	}
	wantAccepted := func(url string) {
		t.Helper()
		if r := runCLI(t, binary(t), "", "check", "--connect", "--config", configure(url, url)); r.code != 0 || strings.Contains(r.out+r.err, "sslmode") {
			t.Errorf("check: %+v", r)
		}
	}
	wantRefused := func(queries, listen string, texts ...string) {
		t.Helper()
		config := configure(queries, listen)
		for _, args := range [][]string{{"check", "--connect"}, {"serve", "--data", t.TempDir(), "--http", "127.0.0.1:0", "--nats-listen", "127.0.0.1:0"}} {
			r := runCLI(t, binary(t), "", append(args, "--config", config)...)
			if r.code != 1 || strings.Contains(r.err, pgtest.Password) {
				t.Fatalf("%s: %+v", args[0], r)
			}
			wantContains(t, args[0], r.err, append(texts, "sslrootcert=FILE", "sslmode=disable")...)
		}
	}

	const byDefault = "sslmode=verify-full, the default"
	wantRefused(remote, local, byDefault, "refused TLS")
	wantRefused(local, remote, byDefault, "directory.listen")
	wantRefused(remote+"?sslmode=require", local, "sslmode=require, from the URL")
	wantAccepted(local)
	wantAccepted(remote + "?sslmode=disable")

	authority := certificatetest.New(t, t.TempDir())
	pg.UseTLS(authority.Issue(t, time.Now().Add(time.Hour), address.IP.String()))
	wantRefused(remote, local, byDefault, "unknown authority")
	wantAccepted(remote + "?sslrootcert=" + authority.File)
	wantAccepted(remote + "?sslmode=require")
}
