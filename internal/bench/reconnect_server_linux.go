package bench

import (
	"cmp"
	"context"
	"net/http"
)

// reconnectServer is a server that can be restarted. Any data that it stores survives a restart.
type reconnectServer interface {
	launch() error
	close()
	process() *process
	url() string
	// publishTo sends a status. If more is true, it may hold the status back to send it in a
	// batch with the next ones.
	publishTo(subject int, payload []byte, more bool) error
	// flush waits until the server has accepted all published statuses.
	flush(ctx context.Context) error
}

// startReconnectServer starts a server with one user per subject, and returns it with the
// protocol for its clients.
func (e *env) startReconnectServer(ctx context.Context, name string, c Contender, opts StormOptions) (reconnectServer, recoveryProtocol, error) {
	if c == CentrifugoRecovery {
		s := e.newCentrifugo(name, opts.Centrifugo, opts.Subjects)
		tokens, err := issueTokens(s.token, opts.Subjects, userName)
		return &reconnectCentrifugo{centrifugoServer: s}, &centrifugoRecovery{tokens}, cmp.Or(err, s.launch())
	}
	s := e.newStatuswire(name, Options{Statuswire: opts.Statuswire, Before: opts.Before}.binary(c.Server), opts.Subjects)
	if err := s.startForLoad(ctx, ""); err != nil {
		return nil, nil, err
	}
	tokens, err := issueTokens(s.token, opts.Subjects, userName)
	err = cmp.Or(err, s.importConversations(ctx, privateConversations(opts.Subjects, opts.Subjects)))
	return reconnectStatuswire{s}, &natsRecovery{tokens: tokens, history: c.Recovery != StatuswireResume.Recovery, subAfter: c == statuswirePosition}, err
}

type reconnectStatuswire struct{ *statuswireServer }

func (s reconnectStatuswire) url() string { return s.endpoints.WS }

func (s reconnectStatuswire) publishTo(subject int, payload []byte, _ bool) error {
	return s.publishOn(subjectOf(subject), payload)
}

// reconnectCentrifugo publishes with Centrifugo's batch API and waits for each response.
type reconnectCentrifugo struct {
	*centrifugoServer
	batch publishBatch
}

// centrifugoBatchBytes is the size at which a batch is sent.
const centrifugoBatchBytes = 32 << 10

func (c *reconnectCentrifugo) url() string { return "ws://" + c.address + centrifugoPath }

func (c *reconnectCentrifugo) publishTo(subject int, payload []byte, more bool) error {
	c.batch.add(subject, payload)
	if more && len(c.batch.commands) < centrifugoBatchBytes {
		return nil
	}
	return c.flush(context.Background())
}

func (c *reconnectCentrifugo) flush(ctx context.Context) error {
	if c.batch.count == 0 {
		return nil
	}
	body, err := fetch(ctx, http.MethodPost, "http://"+c.address+"/api/batch", c.credentials(), c.batch.take(false))
	return cmp.Or(err, errorInBody(body))
}
