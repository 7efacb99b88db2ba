package bench

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

func newStormServer(c Contender, opts StormOptions, dir string) reconnectServer {
	if c == CentrifugoRecovery {
		return &reconnectCentrifugo{centrifugoServer: newCentrifugo(opts.Centrifugo, dir), subjects: opts.Subjects}
	}
	binary := opts.Statuswire
	if c.Server == Before {
		binary = opts.Before
	}
	return &reconnectStatuswire{
		statuswireServer: &statuswireServer{binary: binary, dir: dir, subjects: opts.Subjects},
		history:          c.Recovery == StatuswireHistory.Recovery,
	}
}

// stormUsers has one user for each subject: all its clients are tabs of that one.
func stormUsers(subjects int) []string {
	users := make([]string, subjects)
	for s := range users {
		users[s] = fmt.Sprintf("user%d", s)
	}
	return users
}

// inOrder is the tokens by subject.
func inOrder(tokens map[string]string, users []string) []string {
	all := make([]string, len(users))
	for i, u := range users {
		all[i] = tokens[u]
	}
	return all
}

// stormStatuswire is the binary with its defaults, but for the crowd.
type reconnectStatuswire struct {
	*statuswireServer
	history bool
}

func (s *reconnectStatuswire) launch(log io.Writer) error {
	if _, err := os.Stat(s.configFile()); err != nil { // the first time
		if err := s.configureForLoad(context.Background()); err != nil {
			return err
		}
	}
	return s.statuswireServer.launch(log)
}

// populate makes the conversations.
func (s *reconnectStatuswire) populate(ctx context.Context, subjects int) error {
	var all []directory.Conversation
	for i, u := range stormUsers(subjects) {
		all = append(all, directory.Conversation{ID: status.ConversationID(conversationOf(i)), Owner: status.UserID(u)})
	}
	return s.importConversations(ctx, all)
}

func (s *reconnectStatuswire) publish(subject int, payload []byte, _ bool) error {
	return s.statuswireServer.publish(subject, payload)
}

func (s *reconnectStatuswire) url() string { return s.endpoints.WS }

func (s *reconnectStatuswire) recoveryProtocol() (recoveryProtocol, error) {
	users := stormUsers(s.subjects)
	tokens, err := s.tokens(users)
	return &natsRecovery{tokens: inOrder(tokens, users), history: s.history}, err
}

// stormCentrifugo is Centrifugo, told of many statuses by one request.
type reconnectCentrifugo struct {
	*centrifugoServer
	subjects int
	client   http.Client
	batch    bytes.Buffer // commands that are not sent yet
}

// centrifugoBatchBytes is how much goes into one request.
const centrifugoBatchBytes = 32 << 10

func (s *reconnectCentrifugo) url() string { return "ws://" + s.address + centrifugoPath }

func (s *reconnectCentrifugo) recoveryProtocol() (recoveryProtocol, error) {
	users := stormUsers(s.subjects)
	tokens, err := tokensOf([]byte(s.secret), users)
	return &centrifugoRecovery{tokens: inOrder(tokens, users)}, err
}

func (s *reconnectCentrifugo) publish(subject int, payload []byte, more bool) error {
	if s.batch.Len() == 0 {
		s.batch.WriteString(`{"commands":[`)
	} else {
		s.batch.WriteByte(',')
	}
	fmt.Fprintf(&s.batch, `{"publish":{"channel":%q,"data":%s}}`, conversationOf(subject), payload)
	if more && s.batch.Len() < centrifugoBatchBytes {
		return nil
	}
	return s.flush(context.Background())
}

func (s *reconnectCentrifugo) flush(ctx context.Context) error {
	if s.batch.Len() == 0 {
		return nil
	}
	s.batch.WriteString("]}")
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+s.address+"/api/batch", &s.batch)
	if err != nil {
		return err
	}
	r.Header.Set("X-API-Key", s.key)
	reply, err := s.client.Do(r)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	s.batch.Reset()
	text, err := io.ReadAll(reply.Body)
	if err != nil {
		return err
	}
	return publishRefused(reply, text)
}

func (s *reconnectCentrifugo) close() {
	s.client.CloseIdleConnections()
	s.centrifugoServer.close()
}
