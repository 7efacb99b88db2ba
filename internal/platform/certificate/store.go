package certificate

import (
	"context"
	"crypto/tls"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/filewatch"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
)

// Store holds the current key pair. It is safe for concurrent use.
type Store struct {
	files   Files
	watch   *filewatch.Watcher
	log     *slog.Logger
	current atomic.Pointer[Pair]

	tasks lifecycle.Group
}

// Open loads the files, which must contain a valid pair.
func Open(f Files, log *slog.Logger) (*Store, error) {
	watch := filewatch.New(f.Cert, f.Key)
	pair, err := Read(f)
	if err != nil {
		return nil, err
	}
	s := &Store{files: f, watch: watch, log: log}
	s.current.Store(pair)
	return s, nil
}

// Start watches the files until Stop.
func (s *Store) Start(context.Context) { s.tasks.Every(filewatch.PollInterval, s.reloadIfChanged) }

// Stop stops watching the files and waits for the watcher to exit.
func (s *Store) Stop() { s.tasks.Stop() }

// reloadIfChanged reloads the pair if the files have changed. On error it keeps the current
// pair.
func (s *Store) reloadIfChanged() {
	var pair *Pair
	var err error
	read := func() { pair, err = Read(s.files) }
	switch s.watch.Poll(read) {
	case filewatch.Unchanged:
		return
	case filewatch.Missing:
		read() // to get an error that names the missing file
	}
	if err != nil {
		s.log.Warn("cannot load the certificate files; keeping the current certificate", "error", err, "ends", s.Pair().Leaf.NotAfter)
		return
	}
	s.current.Store(pair)
	s.log.Info("reloaded the certificate", "file", s.files.Cert, "names", pair.Names(), "ends", pair.Leaf.NotAfter)
	if problem := pair.Problem(time.Now()); problem != nil {
		s.log.Warn("browsers reject the certificate, or soon will", "file", s.files.Cert, "error", problem)
	}
}

// Pair returns the current pair.
func (s *Store) Pair() *Pair { return s.current.Load() }

// Get implements tls.Config.GetCertificate.
func (s *Store) Get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return &s.Pair().Certificate, nil
}
