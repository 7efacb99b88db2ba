package runexec

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"golang.org/x/net/netutil"

	"github.com/statuswire/statuswire/internal/ops/apiclient"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/platform/redact"
	"github.com/statuswire/statuswire/status"
)

// The variables that Exec sets for its command.
const (
	envConversation = "STATUSWIRE_CONVERSATION"
	envRun          = "STATUSWIRE_RUN"
	envParent       = "STATUSWIRE_EXEC" // SECRET@ADDRESS
)

const (
	questionPath = "/question"
	statusPath   = "/status"
	// maxNestedCommands bounds the connections that are served at once. Others wait.
	maxNestedCommands = 64
	// blockedOutputTimeout keeps a reader that does not take the output from holding up a question.
	blockedOutputTimeout = 5 * time.Second
)

// Parent is the Exec that this process runs under. The command starts before the run does, so its
// environment cannot hold the attempt. Nested commands request it from a loopback listener, which
// needs no writable directory and leaves nothing behind.
type Parent struct {
	Conversation    status.ConversationID
	run             string
	secret, address string
}

// FindParent returns the Exec that the environment names, if any.
func FindParent() (Parent, bool) {
	conversation, err := status.ParseConversationID(os.Getenv(envConversation))
	secret, address, ok := strings.Cut(os.Getenv(envParent), "@")
	return Parent{conversation, os.Getenv(envRun), secret, address}, ok && err == nil
}

func (p Parent) environment() []string {
	return []string{envConversation + "=" + string(p.Conversation), envRun + "=" + p.run, envParent + "=" + p.secret + "@" + p.address}
}

// AddSecretTo adds the secret with which nested commands authenticate.
func (p Parent) AddSecretTo(secrets *redact.Secrets) { secrets.AddUnlessTrivial(p.secret) }

// Run returns the run for a status, once the output before it is stored. It returns "" if the
// command is not being reported.
func (p Parent) Run(ctx context.Context) (string, status.Attempt, error) {
	attempt, err := p.sync(ctx, statusPath)
	switch {
	case err == nil:
		return p.run, attempt, nil
	case ctx.Err() != nil:
		return "", 0, err
	}
	return "", 0, nil
}

type syncReply struct {
	Attempt status.Attempt `json:"attempt,omitempty"`
	Error   string         `json:"error,omitempty"`
}

func (p Parent) sync(ctx context.Context, path string) (status.Attempt, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+p.address+path, nil)
	if err != nil {
		return 0, fmt.Errorf("%s is invalid", envParent)
	}
	request.Header.Set("Authorization", p.secret)
	var reply syncReply
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err == nil {
		defer response.Body.Close()
		err = json.NewDecoder(io.LimitReader(response.Body, status.MaxMessageBytes)).Decode(&reply)
	}
	switch {
	case ctx.Err() != nil:
		return 0, apiclient.ErrNoReply
	case err != nil:
		return 0, fmt.Errorf("`statuswire exec` has exited, or runs on another machine or container: %w", err)
	case reply.Error != "":
		return 0, errors.New(reply.Error)
	}
	return reply.Attempt, nil
}

// listen opens the listener and records its address.
func (p *Parent) listen() (net.Listener, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p.secret, p.address = rand.Text(), listener.Addr().String()
	return netutil.LimitListener(listener, maxNestedCommands), nil
}

// handler replies to sync. flush moves the output from the command's pipes to the reporter.
func (p Parent) handler(r *reporter, flush func()) http.HandlerFunc {
	return func(w http.ResponseWriter, request *http.Request) {
		if subtle.ConstantTimeCompare([]byte(request.Header.Get("Authorization")), []byte(p.secret)) != 1 {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		flushed := make(chan struct{})
		go func() {
			flush()
			close(flushed)
		}()
		pause.For(flushed, blockedOutputTimeout)
		attempt, err := r.sync(request.Context(), request.URL.Path == questionPath)
		reply := syncReply{Attempt: attempt}
		if err != nil {
			reply.Error = err.Error()
		}
		_ = json.NewEncoder(w).Encode(reply) // fails if the nested command has gone
	}
}
