// Package pgtest starts the locally installed PostgreSQL for a test, on a free loopback port
// and with a temporary data directory. STATUSWIRE_POSTGRES_BIN names the directory of another version's programs.
package pgtest

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/statuswire/statuswire/internal/testutil/addresstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Password is the password of the server's only user. It must never appear in a log.
const Password = "correct-horse-battery"

// Server is a running PostgreSQL.
type Server struct {
	tb   testing.TB
	bin  string
	data string
	port int
	user *user.User // OS user of the server; nil means the current user
	cmd  *exec.Cmd
	out  bytes.Buffer
}

// Start starts a server that is stopped when the test ends. If PostgreSQL is not installed, the
// test fails with installation instructions.
func Start(tb testing.TB) *Server {
	tb.Helper()
	s := &Server{tb: tb, bin: binDir(tb), user: unprivilegedUser(tb)}
	data, err := os.MkdirTemp("", "pgtest")
	testkit.Must(s.tb, err)
	s.data = data
	tb.Cleanup(func() { os.RemoveAll(data) })
	password := filepath.Join(data, "password")
	testkit.Must(s.tb, os.WriteFile(password, []byte(Password), 0o600))
	if s.user != nil {
		uid, gid := ids(tb, s.user)
		testkit.Must(s.tb, os.Chown(data, uid, gid))
		testkit.Must(s.tb, os.Chown(password, uid, gid))
	}
	s.data = filepath.Join(data, "data")
	initdb := s.command("initdb", "-D", s.data, "-U", "statuswire", "--pwfile", password, "--auth", "scram-sha-256", "--no-sync", "-E", "UTF8", "--locale", "C")
	if out, err := initdb.CombinedOutput(); err != nil {
		tb.Fatalf("initdb: %v\n%s", err, out)
	}
	s.port = freePort(tb)
	s.Up()
	tb.Cleanup(s.Down)
	return s
}

func binDir(tb testing.TB) string {
	tb.Helper()
	if dir := os.Getenv("STATUSWIRE_POSTGRES_BIN"); dir != "" {
		return dir
	}
	found, err := filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // Debian's location
	if err != nil || len(found) == 0 {
		path, err := exec.LookPath("initdb")
		if err != nil {
			tb.Fatal("there is no PostgreSQL to test with: run `make postgresql`, or apt-get install postgresql")
		}
		found = []string{path}
	}
	slices.Sort(found)
	return filepath.Dir(found[len(found)-1])
}

// unprivilegedUser returns the user to run PostgreSQL as when the test runs as root, which
// PostgreSQL refuses. Otherwise it returns nil.
func unprivilegedUser(tb testing.TB) *user.User {
	tb.Helper()
	if os.Getuid() != 0 {
		return nil
	}
	for _, name := range []string{"postgres", "nobody"} {
		if u, err := user.Lookup(name); err == nil {
			return u
		}
	}
	tb.Fatal("PostgreSQL does not run as root, and there is neither a user postgres nor nobody")
	return nil
}

func ids(tb testing.TB, u *user.User) (uid, gid int) {
	tb.Helper()
	uid, err := strconv.Atoi(u.Uid)
	if err == nil {
		gid, err = strconv.Atoi(u.Gid)
	}
	if err != nil {
		tb.Fatal(err)
	}
	return uid, gid
}

func freePort(tb testing.TB) int {
	tb.Helper()
	address, err := net.ResolveTCPAddr("tcp", addresstest.Free(tb))
	if err != nil {
		tb.Fatal(err)
	}
	return address.Port
}

// Up starts the server and waits until it accepts connections.
func (s *Server) Up() {
	s.tb.Helper()
	s.cmd = s.command("postgres", "-D", s.data, "-p", strconv.Itoa(s.port), "-c", "listen_addresses=127.0.0.1",
		"-c", "unix_socket_directories=", "-c", "fsync=off", "-c", "max_connections=40")
	s.cmd.Stdout = &s.out
	s.cmd.Stderr = &s.out
	testkit.Must(s.tb, s.cmd.Start())
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		conn, err := s.dial("postgres")
		if err == nil {
			testkit.Must(s.tb, conn.Close(context.Background()))
			return
		}
		if time.Now().After(deadline) {
			s.Down()
			s.tb.Fatalf("PostgreSQL does not answer: %v\n%s", err, s.out.String())
		}
	}
}

// Down stops the server and waits for it to exit.
func (s *Server) Down() {
	if s.cmd == nil {
		return
	}
	_ = s.cmd.Process.Signal(os.Interrupt) // a fast shutdown
	_ = s.cmd.Wait()
	s.cmd = nil
}

// UseTLS restarts the server with a certificate and its key, both in PEM.
func (s *Server) UseTLS(cert, key []byte) {
	s.tb.Helper()
	for name, text := range map[string][]byte{"server.crt": cert, "server.key": key} { // PostgreSQL's default names
		path := filepath.Join(s.data, name)
		testkit.Must(s.tb, os.WriteFile(path, text, 0o600))
		if s.user != nil {
			uid, gid := ids(s.tb, s.user)
			testkit.Must(s.tb, os.Chown(path, uid, gid))
		}
	}
	s.exec(s.tb, "postgres", "alter system set ssl = on")
	s.Down()
	s.Up()
}

func (s *Server) dial(database string) (*pgx.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), testkit.WaitLimit)
	defer cancel()
	return pgx.Connect(ctx, s.url(database))
}

func (s *Server) url(database string) string {
	u := url.URL{Scheme: "postgres", User: url.UserPassword("statuswire", Password), Path: "/" + database,
		Host: fmt.Sprintf("127.0.0.1:%d", s.port), RawQuery: "sslmode=disable"}
	return u.String()
}

// Database creates a database for the test and returns its URL.
func (s *Server) Database(tb testing.TB, name string) string {
	tb.Helper()
	s.exec(tb, "postgres", "create database "+pgx.Identifier{name}.Sanitize())
	return s.url(name)
}

// Env returns the PG* environment variables that connect psql and other clients to the server.
func (s *Server) Env() []string {
	return []string{"PGHOST=127.0.0.1", fmt.Sprintf("PGPORT=%d", s.port), "PGUSER=statuswire", "PGPASSWORD=" + Password, "PGSSLMODE=disable"}
}

// Connect returns a connection to a database. It is closed when the test ends.
func (s *Server) Connect(tb testing.TB, database string) *pgx.Conn {
	tb.Helper()
	conn, err := s.dial(database)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = conn.Close(context.Background()) }) // the server may already be stopped
	return conn
}

// Exec runs SQL in a database.
func (s *Server) Exec(tb testing.TB, database, sql string, args ...any) {
	tb.Helper()
	s.exec(tb, database, sql, args...)
}

func (s *Server) exec(tb testing.TB, database, sql string, args ...any) {
	tb.Helper()
	conn, err := s.dial(database)
	if err != nil {
		tb.Fatal(err)
	}
	defer conn.Close(context.Background())
	if _, err := conn.Exec(context.Background(), sql, args...); err != nil {
		tb.Fatalf("%s: %v", sql, err)
	}
}
