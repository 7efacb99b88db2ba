package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/status"
)

// queueGroup assigns each job to one node. Any node will do, because all can reach the streams.
const queueGroup = "backup"

const (
	// maxJobs limits concurrent jobs.
	maxJobs = 4
	// pendingRequests and pendingBytes limit the request queue. Further requests are dropped
	// and time out.
	pendingRequests = 16
	pendingBytes    = 4 << 20
)

// Service handles requests on admin.backup.>. It cannot be restarted after Stop. It is safe for
// concurrent use.
type Service struct {
	deps  Deps
	opts  Options
	tasks lifecycle.Group // the jobs; closed under mu

	mu   sync.Mutex // guards the fields below
	sub  *nats.Subscription
	jobs map[*job]bool // true for a restore
}

// New returns a Service that is not yet started. The caller must close the connections.
func New(deps Deps, opts Options) (*Service, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	return &Service{deps: deps, opts: options.Fill(opts, DefaultOptions()), jobs: map[*job]bool{}}, nil
}

// Start returns once the service is accepting requests.
func (s *Service) Start(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.tasks.Start() {
		return errStarted
	}
	if err := os.MkdirAll(s.opts.Dir, 0o700); err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	sub, err := s.deps.Status.QueueSubscribe(subjectRoot+beginVerb+".*", queueGroup, s.handleBegin)
	if err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	s.sub = sub
	if err = errors.Join(sub.SetPendingLimits(pendingRequests, pendingBytes), natsconn.Flush(ctx, s.deps.Status, s.opts.IdleTimeout)); err != nil {
		return errors.Join(fmt.Errorf("backup: %w", err), sub.Unsubscribe())
	}
	return nil
}

// Stop aborts running jobs, and waits until any stream that was being restored is rolled back.
// It may be called twice, or without Start.
func (s *Service) Stop(ctx context.Context) error {
	s.mu.Lock()
	s.tasks.Cancel()
	sub := s.sub
	s.sub = nil
	s.mu.Unlock()
	err := natsconn.Unsubscribe(sub)
	if late := s.tasks.Wait(ctx); late != nil {
		return errors.Join(err, fmt.Errorf("backup: a stream is still being restored: %w", late))
	}
	return err
}

// handleBegin handles a request to start a job.
func (s *Service) handleBegin(m *nats.Msg) {
	// The requester is in another account, so the server must have generated the reply subject.
	if !status.CanReply(m.Reply, status.ReplyImport) {
		return
	}
	keyName := m.Subject[strings.LastIndexByte(m.Subject, '.')+1:]
	var r beginRequest
	reply := &nats.Msg{}
	if err := json.Unmarshal(m.Data, &r); err != nil {
		reply = errorReply(status.ErrBadRequest.Withf("the request is not valid JSON: %v", err))
	} else if id, err := s.startJob(keyName, r); err != nil {
		reply = errorReply(s.toStatusError(err))
	} else {
		reply = jsonReply(beginResponse{id})
	}
	s.respond(m, reply)
}

func (s *Service) respond(m, reply *nats.Msg) {
	reply.Subject = m.Reply
	if err := s.deps.Status.PublishMsg(reply); err != nil {
		s.opts.Logger.Warn("backup: cannot send the reply", "error", err)
	}
}

// toStatusError converts err for a reply. It includes the full cause, because only operators
// can call this service.
func (s *Service) toStatusError(err error) *status.Error {
	var statusErr *status.Error
	switch {
	case errors.As(err, &statusErr) && err == error(statusErr):
		return statusErr
	case errors.Is(err, ErrCorrupt), errors.Is(err, ErrWrongIssuer), errors.Is(err, ErrNewerVersion):
		return status.ErrBadRequest.Withf("%v", err)
	}
	s.opts.Logger.Error("backup or restore failed", "error", err)
	return status.ErrUnavailable.Withf("%v", err)
}

// startJob creates and starts the requested job.
func (s *Service) startJob(keyName string, r beginRequest) (id string, err error) {
	if r.Restore && !r.Replace {
		ctx, cancel := context.WithTimeout(s.tasks.Context(), s.opts.IdleTimeout)
		defer cancel()
		if err := s.conns().checkEmpty(ctx); err != nil { // fail before the upload
			return "", err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tasks.Closed() {
		return "", status.ErrUnavailable.Withf("the server is stopping: try again")
	}
	restoring := false
	for _, restores := range s.jobs {
		restoring = restoring || restores
	}
	if len(s.jobs) >= maxJobs || restoring {
		return "", status.ErrOverloaded.Withf("another backup or restore is in progress: retry when it has finished; an abandoned one expires after %v", s.opts.IdleTimeout)
	}
	j := &job{service: s, id: nuid.Next(), keyName: keyName, final: make(chan [2]*nats.Msg, 1)}
	j.ctx, j.cancel = context.WithCancel(s.tasks.Context())
	if r.Restore {
		j.transfer, err = newUpload(j, r)
	} else {
		j.transfer = newDownload(j)
	}
	if err == nil {
		err = j.listen()
	}
	if err != nil {
		j.cancel()
		return "", err
	}
	s.jobs[j] = r.Restore
	return j.id, nil
}

func (s *Service) conns() conns { return conns{s.deps.Status, s.deps.State} }

func (s *Service) removeJob(j *job) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.jobs, j)
}
