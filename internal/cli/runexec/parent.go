package runexec

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/netutil"

	"github.com/statuswire/statuswire/internal/platform/redact"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// The variables that Exec sets for its command.
const (
	envConversation = "STATUSWIRE_CONVERSATION"
	envRun          = "STATUSWIRE_RUN"
	envParent       = "STATUSWIRE_EXEC"       // SECRET@ADDRESS
	envBegan        = "STATUSWIRE_EXEC_BEGAN" // in Unix milliseconds
)

const (
	questionPath = "/question"
	statusPath   = "/status"
	noReturnPath = "/no-return"
	// The replies to these two do not wait for the output.
	cancelledPath = "/cancelled"
	hiddenPath    = "/hidden"
	// enclosingTimeout limits the wait for such a reply.
	enclosingTimeout = 10 * time.Second
	// maxNestedCommands bounds the connections that are served at once. Others wait. Each waiting
	// `ask` holds one.
	maxNestedCommands = 512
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

// Began returns when the work of this process in a conversation began: with the outermost Exec that
// reports to it, or else now.
func Began(c status.ConversationID) time.Time {
	parent, nested := FindParent()
	millis, err := strconv.ParseInt(os.Getenv(envBegan), 10, 64)
	if !nested || parent.Conversation != c || err != nil {
		return time.Now()
	}
	return apiclient.BeganAt(time.UnixMilli(millis))
}

func (p Parent) environment(began time.Time) []string {
	return []string{
		envConversation + "=" + string(p.Conversation),
		envRun + "=" + p.run,
		envParent + "=" + p.secret + "@" + p.address,
		envBegan + "=" + strconv.FormatInt(began.UnixMilli(), 10),
	}
}

// AddSecretTo adds the secret with which nested commands authenticate.
func (p Parent) AddSecretTo(secrets *redact.Secrets) { secrets.AddUnlessTrivial(p.secret) }

// Run returns the run for a status, once the output before it is stored. It returns "" if the
// command is not being reported.
func (p Parent) Run(ctx context.Context) (string, status.Attempt, error) {
	reply, err := p.call(ctx, statusPath)
	switch {
	case err == nil:
		return reply.Run, reply.Attempt, nil
	case ctx.Err() != nil:
		return "", 0, err
	}
	return "", 0, nil
}

// NameHidden has Exec name a variable whose secret this process has hidden, and reports whether it
// did. This process's own standard error would be part of the run's output.
func (p Parent) NameHidden(variable string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), enclosingTimeout)
	defer cancel()
	body, _ := json.Marshal(notice{Hidden: variable}) // strings always encode
	reply, _ := p.connect(ctx, hiddenPath, body)      // the caller names it instead
	return reply.Named
}

// notice is what a nested command has Exec show.
type notice struct {
	// The question that an `ask` waits for.
	ID   string `json:"id"`
	Line string `json:"line"`
	// Hidden is the name of a variable.
	Hidden string `json:"hidden,omitempty"`
}

type syncReply struct {
	Run     string         `json:"run,omitempty"`
	Attempt status.Attempt `json:"attempt,omitempty"`
	Error   string         `json:"error,omitempty"`
	Named   bool           `json:"named,omitempty"`
	// The outcome of a point of no return. Cancelled is also the reply for cancelledPath.
	Passed    bool `json:"passed,omitempty"`
	Cancelled bool `json:"cancelled,omitempty"`
	// Committed, for cancelledPath, means that this or an enclosing Exec has passed the point of no return.
	Committed bool `json:"committed,omitempty"`
	// OutlivesDeletion means that the run was deleted after that.
	OutlivesDeletion bool `json:"outlives_deletion,omitempty"`
}

func (p Parent) call(ctx context.Context, path string) (syncReply, error) {
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	return p.connect(ctx, path, nil)
}

// connect returns the reply, which comes once the output so far is stored. The connection stays
// open until ctx ends.
func (p Parent) connect(ctx context.Context, path string, body []byte) (reply syncReply, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+p.address+path, bytes.NewReader(body))
	if err != nil {
		return reply, fmt.Errorf("%s is invalid", envParent)
	}
	request.Header.Set("Authorization", p.secret)
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err == nil {
		context.AfterFunc(ctx, func() { response.Body.Close() })
		err = json.NewDecoder(io.LimitReader(response.Body, status.MaxMessageBytes)).Decode(&reply)
	}
	switch {
	case ctx.Err() != nil:
		return reply, apiclient.ErrNoReply
	case err != nil:
		return reply, fmt.Errorf("`statuswire exec` has exited, or runs on another machine or container: %w", err)
	case reply.Error != "":
		return reply, errors.New(reply.Error)
	}
	return reply, nil
}

// listen opens the listener and records its address.
func (p *Parent) listen() (net.Listener, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p.secret = rand.Text()
	p.address = listener.Addr().String()
	return netutil.LimitListener(listener, maxNestedCommands), nil
}
