package certificate

import (
	"context"
	"crypto/tls"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// Store holds the current key pair. It is safe for concurrent use.
type Store struct {
	files     Files
	read      func(Files) (*Pair, error)
	problem   func(*Pair, time.Time) error
	beforeUse func(next *Pair) error // may be nil
	watch     *safefile.Watcher
	log       *slog.Logger
	current   atomic.Pointer[Pair]

	tasks lifecycle.Group
}

// Open loads the files of an HTTP listener, which must contain a valid pair.
func Open(f Files, log *slog.Logger) (*Store, error) { return open(f, (*Pair).Problem, log) }

// OpenClient is Open for a client certificate.
func OpenClient(f Files, log *slog.Logger) (*Store, error) { return open(f, (*Pair).DateProblem, log) }

func open(f Files, problem func(*Pair, time.Time) error, log *slog.Logger) (*Store, error) {
	watch := safefile.NewWatcher(f.Cert, f.Key)
	pair, err := Read(f)
	if err != nil {
		return nil, err
	}
	s := &Store{files: f, read: Read, problem: problem, watch: watch, log: log}
	s.current.Store(pair)
	return s, nil
}

// Adopt returns a Store for a pair that tls.LoadX509KeyPair has loaded from the files, and reloads
// them the same way.
func Adopt(f Files, loaded tls.Certificate, log *slog.Logger) *Store {
	s := &Store{files: f, read: readPlain, problem: (*Pair).DateProblem, watch: safefile.NewWatcher(f.Cert, f.Key), log: log}
	s.current.Store(&Pair{loaded})
	if isRegular(f.Cert) && isRegular(f.Key) { // a pipe can be read only once
		if pair, err := s.read(f); err == nil { // the files may have changed before the watcher saw them
			s.current.Store(pair)
		}
	}
	return s
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// BeforeUse sets a function that sees each renewed pair before any connection does. If it returns
// an error, the current pair stays in use. Call BeforeUse before Start.
func (s *Store) BeforeUse(f func(next *Pair) error) { s.beforeUse = f }

// Start watches the files until Stop.
func (s *Store) Start(context.Context) { s.tasks.Every(safefile.PollInterval, s.Poll) }

// Stop stops watching the files and waits for the watcher to exit.
func (s *Store) Stop() { s.tasks.Stop() }

// Poll reloads the pair if the files have changed. On error it keeps the current pair. An owner that
// does not use Start calls it every safefile.PollInterval, from one goroutine.
func (s *Store) Poll() {
	var pair *Pair
	read := func() (err error) {
		pair, err = s.read(s.files)
		return err
	}
	change, err := s.watch.Poll(read)
	switch change {
	case safefile.Unchanged:
		return
	case safefile.Missing:
		err = read() // it names the missing file
	}
	if err == nil && s.beforeUse != nil {
		err = s.beforeUse(pair)
	}
	if err != nil {
		s.log.Warn("cannot load the certificate files; keeping the current certificate", "error", err, "ends", s.Pair().Leaf.NotAfter)
		return
	}
	s.current.Store(pair)
	s.log.Info("reloaded the certificate", "file", s.files.Cert, "names", pair.Names(), "ends", pair.Leaf.NotAfter)
	s.WarnOfProblem()
}

// WarnOfProblem logs why peers reject the current certificate or soon will, if they do.
func (s *Store) WarnOfProblem() {
	if problem := s.problem(s.Pair(), time.Now()); problem != nil {
		s.log.Warn("TLS certificate is invalid or expires soon", "file", s.files.Cert, "error", problem)
	}
}

// Pair returns the current pair.
func (s *Store) Pair() *Pair { return s.current.Load() }

// Certificates returns the current pair in the form that Present takes.
func (s *Store) Certificates() []tls.Certificate { return []tls.Certificate{s.Pair().Certificate} }

// Get implements tls.Config.GetCertificate.
func (s *Store) Get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return &s.Pair().Certificate, nil
}

// Expiry says when a certificate in use expires.
type Expiry struct {
	Use  string // the listener or connection
	File string // "" if unknown
	End  time.Time
}

// Expiries returns the expiry of the current certificate, or nothing for a nil Store.
func (s *Store) Expiries(use string) []Expiry {
	if s == nil {
		return nil
	}
	return []Expiry{{Use: use, File: s.files.Cert, End: s.Pair().Leaf.NotAfter}}
}
