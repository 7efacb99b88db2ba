package runexec

import (
	"encoding/json"
	"io"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/redact"
	"github.com/statuswire/statuswire/status"
)

// releaseDelay is how long the output must pause before a short end is no longer held back.
const releaseDelay = 500 * time.Millisecond

// maskedStream hides the secrets in one output stream before it is mixed with the other, or cut.
// It is safe for concurrent use.
type maskedStream struct {
	paused *time.Timer

	mu     sync.Mutex // guards masker and to
	masker *redact.Stream
	to     io.WriteCloser
}

func newMaskedStream(secrets *redact.Secrets, to io.WriteCloser) *maskedStream {
	s := &maskedStream{masker: secrets.NewStream(), to: to}
	s.paused = time.AfterFunc(releaseDelay, s.release)
	return s
}

func (s *maskedStream) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.paused.Reset(releaseDelay)
	_, err := s.to.Write(s.masker.Next(p))
	return len(p), err
}

func (s *maskedStream) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if rest := s.masker.Release(); len(rest) > 0 {
		_, _ = s.to.Write(rest) // the buffer takes everything
	}
}

func (s *maskedStream) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.paused.Stop()
	_, _ = s.to.Write(s.masker.End()) // the buffer takes everything
	return s.to.Close()
}

// HideSecrets returns a start without secrets in its title and metadata.
func HideSecrets(start status.RunRequest, secrets *redact.Secrets) status.RunRequest {
	start.Title = secrets.Text(start.Title)
	start.Metadata = json.RawMessage(secrets.JSON(string(start.Metadata)))
	return start
}
