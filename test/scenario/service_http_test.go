//go:build scenario

package scenario

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

var (
	_ = serviceKinds.add("the Go publisher", serviceKind{"tool", (*node).httpAddress, (*world).sendWithGo})
	_ = serviceKinds.add("the npm publisher", serviceKind{"progress", (*node).httpAddress, (*world).sendWithNPM})
)

func (w *world) connectGo(address string) *broadcaster.Publisher {
	publisher, err := broadcaster.Connect("http://"+address, w.serviceToken)
	testkit.Must(w.t, err)
	return publisher
}

func (w *world) sendWithGo(address string) sendFunc {
	publisher := w.connectGo(address)
	return func(ctx context.Context, s *published) (uint64, error) {
		ack, err := publisher.Publish(ctx, status.ConversationID(s.generation.id), w.message(s))
		if refusal, ok := errors.AsType[*status.Error](err); ok && !refusal.Retryable() {
			return 0, permanentError{err}
		}
		return ack.Sequence, err
	}
}

func (w *world) sendWithNPM(address string) sendFunc {
	return func(ctx context.Context, s *published) (seq uint64, err error) {
		args := object{"address": address, "token": w.serviceToken, "conversation": s.generation.id, "status": w.message(s)}
		err = w.javaScript.call(ctx, "service", "publish", args, &seq, nil)
		if refusal, ok := errors.AsType[*javaScriptError](err); ok && refusal.Permanent {
			return 0, permanentError{err}
		}
		return seq, err
	}
}

func (w *world) sendOneRequest(n *node) sendFunc {
	return func(ctx context.Context, s *published) (uint64, error) {
		url := fmt.Sprintf("http://%s/v1/conversations/%s/statuses", n.httpAddress(), s.generation.id)
		code, body, err := request(ctx, http.MethodPost, url, w.serviceToken, w.message(s))
		switch {
		case err != nil:
			return 0, err
		case isPermanent(code):
			return 0, permanentError{errors.New(string(body))}
		case code >= http.StatusBadRequest:
			return 0, errors.New(string(body))
		}
		var ack struct{ Seq uint64 }
		err = json.Unmarshal(body, &ack)
		return ack.Seq, err
	}
}
