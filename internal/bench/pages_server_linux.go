package bench

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/status"
)

const (
	pageCategories = 3
	// storedStatusBytes exceeds what a status of the benchmark takes in the stream.
	storedStatusBytes = 500
)

// pageServer is a server whose conversations are filled. Conversation i belongs to user i. One more
// conversation has no page, and is for publishAndWait.
type pageServer struct {
	name       string
	child      *process
	statuswire *statuswireServer // nil for Centrifugo
	url        string
	protocol   pageProtocol
	tokens     []string // by conversation
	statuses   int      // in each conversation
	last       int      // how many of them a page asks for
	quietSince time.Time

	// publishAndWait publishes one status and waits for its acknowledgement.
	publishAndWait func(context.Context) error
}

// startPageServer starts the named server, and gives its conversations their statuses in turn.
func (r *pagesRun) startPageServer(ctx context.Context, name string, conversations, statuses int) (*pageServer, error) {
	r.logf("%s: storing %d statuses", name, conversations*statuses)
	s := &pageServer{name: name, statuses: statuses, last: r.opts.Last}
	if name == Centrifugo || name == CentrifugoRedis {
		return s, r.fillCentrifugo(ctx, s, conversations)
	}
	return s, r.fillStatuswire(ctx, s, conversations)
}

func (r *pagesRun) fillStatuswire(ctx context.Context, s *pageServer, conversations int) (err error) {
	binary := r.opts.Statuswire
	if s.name == Before {
		binary = r.opts.Before
	}
	server := r.newStatuswire(s.name, binary, conversations)
	settings := fmt.Sprintf("retention { max_bytes: %dMB }\n", max(1024, conversations*s.statuses*storedStatusBytes>>20))
	if r.opts.ProfileRow != "" {
		settings += "admin_pprof: true\nadmin_http: \"127.0.0.1:0\"\n"
	}
	if err := os.RemoveAll(server.dir); err != nil { // the small store
		return err
	}
	if err := server.startForLoad(ctx, settings); err != nil {
		return err
	}
	if err := server.importConversations(ctx, privateConversations(conversations+1, conversations+1)); err != nil {
		return err
	}
	s.child = server.child
	s.statuswire = server
	s.url = fmt.Sprint(server.endpoints.WS, "/?history=", s.last)
	s.protocol = historyInURL
	if s.name == historyRequest {
		s.url = server.endpoints.WS
		s.protocol = historyByRequest
	}
	s.publishAndWait = func(ctx context.Context) error {
		_, err := server.js.Publish(ctx, subjectOf(conversations), statusTemplate)
		return err
	}
	if s.tokens, err = issueTokens(server.token, conversations, userName); err != nil {
		return err
	}
	for number := range s.statuses {
		for i := range conversations {
			if err := server.publishFiller(ctx, status.ConversationID(conversationOf(i)), pageCategory(number), number); err != nil {
				return err
			}
		}
	}
	return server.flush(ctx)
}

func (r *pagesRun) fillCentrifugo(ctx context.Context, s *pageServer, conversations int) error {
	row := Row{Sockets: conversations, Subjects: conversations, Rate: batchRate}
	started, err := r.startCentrifugo(s.name, Options{Row: row, Centrifugo: r.opts.Centrifugo, Redis: r.opts.Redis})
	if err != nil {
		return err
	}
	server := started.(*batchPublisher)
	s.child = server.child
	s.url = "ws://" + server.address + centrifugoPath
	s.protocol = centrifugoPage
	request := fmt.Appendf(nil, `{"channel":%q,"data":%s}`, conversationOf(conversations), statusTemplate)
	s.publishAndWait = func(ctx context.Context) error {
		reply, err := fetch(ctx, http.MethodPost, "http://"+server.address+"/api/publish", server.credentials(), request)
		return cmp.Or(err, require(!bytes.Contains(reply, []byte(`"error"`)), "publish: %s", reply))
	}
	if s.tokens, err = issueTokens(server.token, conversations, userName); err != nil {
		return err
	}
	for number := range s.statuses {
		payload := fmt.Appendf(nil, statusFormat, pageCategory(number), 0, number)
		for i := range conversations {
			if err := cmp.Or(server.publish(i, payload), ctx.Err()); err != nil {
				return err
			}
		}
	}
	return server.flush(ctx)
}

func pageCategory(number int) status.Category {
	return status.DefaultCategories()[number%pageCategories]
}

// saveCPUProfile profiles the server for the duration. The server needs the setting admin_pprof.
func (s *statuswireServer) saveCPUProfile(ctx context.Context, file string, duration time.Duration) error {
	token, err := keys.ReadToken(keys.Dir(s.dir), "operator")
	if err != nil {
		return err
	}
	url := fmt.Sprintf("%s/debug/pprof/profile?seconds=%.0f", s.endpoints.Admin, max(1, duration.Seconds()))
	profile, err := fetch(ctx, http.MethodGet, url, bearer(token), nil)
	if err != nil {
		return err
	}
	return os.WriteFile(file, profile, 0o644)
}
