package bench

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// webhooks starts runs whose events the receiver never answers, and then one whose event it does.
func (r *costRow) webhooks(ctx context.Context) error {
	arrived := make(chan struct{}, 1)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		if body, _ := io.ReadAll(request.Body); bytes.Contains(body, []byte(`"healthy"`)) {
			pause.Wake(arrived)
		} else {
			<-request.Context().Done()
		}
	}))
	r.onStop(receiver.Close)
	secretFile := filepath.Join(r.dir, "webhook.secret")
	if err := os.WriteFile(secretFile, []byte(rand.Text()), 0o600); err != nil {
		return err
	}
	s, err := r.startWithConversations(ctx, fmt.Sprintf("webhooks: [{ url: %q, secret_file: %q }]\n", receiver.URL, secretFile), r.opts.Hung+1)
	for c := 0; c < r.opts.Hung && err == nil; c++ {
		err = s.startRun(ctx, c, "hung")
	}
	startedAt := time.Now()
	if err == nil {
		err = s.startRun(ctx, r.opts.Hung, "healthy")
	}
	if err != nil {
		return err
	}
	const figure = "its first try"
	work := fmt.Sprintf("a webhook behind %d that time out", r.opts.Hung)
	select {
	case <-arrived:
		r.addTime(work, figure, time.Since(startedAt))
	case <-time.After(r.opts.Patience):
		r.addUnfinished(work, figure)
	case <-ctx.Done():
	}
	return ctx.Err()
}
