package pgtest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// Pooler starts PgBouncer in front of a database and returns its URL. It is stopped when the
// test ends. settings are lines of pgbouncer.ini, such as "pool_mode = transaction".
func (s *Server) Pooler(tb testing.TB, database string, settings ...string) string {
	tb.Helper()
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		if program, err = exec.LookPath("/usr/sbin/pgbouncer"); err != nil {
			tb.Fatal("there is no PgBouncer to test with: run `make postgresql`, or apt-get install pgbouncer")
		}
	}
	port := freePort(tb)
	base := filepath.Join(filepath.Dir(s.data), fmt.Sprint("pgbouncer", port))
	for name, text := range map[string]string{
		".users": fmt.Sprintf("%q %q\n", "statuswire", Password),
		".ini": fmt.Sprintf("[databases]\n* = host=127.0.0.1 port=%d\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = %d\nunix_socket_dir =\n"+
			"auth_type = plain\nauth_file = %s.users\n%s\n", s.port, port, base, strings.Join(settings, "\n")),
	} {
		if err := os.WriteFile(base+name, []byte(text), 0o644); err != nil { // the directory is private
			tb.Fatal(err)
		}
	}
	var out strings.Builder
	cmd := s.command("", base+".ini")
	cmd.Path = program
	cmd.Args[0] = program
	cmd.Err = nil
	cmd.Stdout = &out
	cmd.Stderr = &out
	if err := cmd.Start(); err != nil {
		tb.Fatal(err)
	}
	stop := func() {
		_ = cmd.Process.Kill() // safe to call twice
		_ = cmd.Wait()
	}
	tb.Cleanup(stop)
	url := strings.Replace(s.url(database), fmt.Sprintf(":%d/", s.port), fmt.Sprintf(":%d/", port), 1)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for ; ; time.Sleep(20 * time.Millisecond) {
		conn, err := pgx.Connect(ctx, url)
		if err == nil {
			_ = conn.Close(ctx) // only a readiness check
			return url
		}
		if ctx.Err() != nil {
			stop()
			tb.Fatalf("PgBouncer does not answer: %v\n%s", err, &out)
		}
	}
}

// Replica starts a streaming replica of the server. It is stopped when the test ends.
func (s *Server) Replica(tb testing.TB) *Server {
	tb.Helper()
	r := &Server{tb: tb, bin: s.bin, user: s.user, port: freePort(tb)}
	r.data = fmt.Sprint(s.data, "-replica", r.port)
	if out, err := s.command("pg_basebackup", "-d", s.url("postgres"), "-D", r.data, "-R", "--no-sync", "-c", "fast").CombinedOutput(); err != nil {
		tb.Fatalf("pg_basebackup: %v\n%s", err, out)
	}
	r.Up()
	tb.Cleanup(r.Down)
	return r
}

// URL returns the URL of an existing database.
func (s *Server) URL(database string) string { return s.url(database) }
