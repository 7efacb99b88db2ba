package apiclient

import (
	"sync"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// SentBytes counts the text that a worker has stored in its newest attempt, so that the run cannot
// complete after losing some. The zero value is ready for use. It is safe for concurrent use.
type SentBytes struct {
	mu      sync.Mutex
	attempt status.Attempt
	bytes   int
}

// Add counts a status that the server has acknowledged, if it is a delta.
func (s *SentBytes) Add(stored Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if stored.Append == "" || stored.Attempt < s.attempt {
		return
	}
	if stored.Attempt > s.attempt {
		s.attempt = stored.Attempt
		s.bytes = 0
	}
	s.bytes += len(stored.Text)
}

// In returns the request with the count of an attempt, if it is an end or a release.
func (s *SentBytes) In(request status.RunRequest, attempt status.Attempt) status.RunRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	bytes := 0
	if attempt == s.attempt {
		bytes = s.bytes
	}
	leaves := request.Op == runop.End || request.Op == runop.Release
	completes := request.State == status.RunCompleted // another writer's deltas may make even 0 necessary
	if completes || leaves && bytes > 0 {
		request.SentBytes = &bytes
	}
	return request
}
