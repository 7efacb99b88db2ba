package publishapi

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"sync"

	"github.com/statuswire/statuswire/internal/auth/bearer"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const (
	batchPath      = "/v1/statuses"
	maxBatchLength = ingest.MaxBurst
	maxBatchBytes  = 1 << 20
)

var (
	errNotBatch      = status.ErrBadRequest.Withf(`the body must be a JSON array in UTF-8, of objects with only "conversation" and "status"`)
	errBatchTooLong  = status.ErrTooLarge.Withf("the batch has more than %d statuses: split it", maxBatchLength)
	errBatchWithAKey = status.ErrBadRequest.Withf("a batch takes no Idempotency-Key: give each status an id")
)

type batchItem struct {
	conversation string
	payload      []byte
}

// publishBatch handles each item as a request of its own. They run concurrently, so that the batch
// waits for the stream once.
func (a *API) publishBatch(ctx context.Context, r *httpapi.Request, id bearer.Identity) error {
	if r.Header.Get("Idempotency-Key") != "" {
		return errBatchWithAKey
	}
	r.Timeout = a.opts.BodyTimeout
	body, err := r.ReadBody(maxBatchBytes)
	if err != nil {
		return err
	}
	items, refusal := parseBatch(body)
	if refusal != nil {
		a.sink.Rejected(refusal)
		return httpapi.FromNATS(refusal)
	}
	results := make([][]byte, len(items))
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() {
			p := &publication{api: a, ctx: ctx, request: r, identity: id}
			if f := p.runItem(item); f != nil {
				err := p.httpError(f)
				a.record(id, item.conversation, err)
				results[i] = err.Encode(http.Header{})
			} else {
				results[i] = p.result()
			}
		})
	}
	wg.Wait()
	return r.ReplyRaw(http.StatusOK, slices.Concat([]byte(`{"results":[`), bytes.Join(results, []byte(",")), []byte("]}")))
}

func parseBatch(body []byte) ([]batchItem, *status.Error) {
	var elements []json.RawMessage
	if json.Unmarshal(httpapi.TrimJSON(body), &elements) != nil || elements == nil {
		return nil, errNotBatch
	}
	if len(elements) > maxBatchLength {
		return nil, errBatchTooLong
	}
	items := make([]batchItem, len(elements))
	for i, element := range elements {
		fields, _ := strictjson.Read(element) // nil if it is invalid
		conversation, isText := strictjson.Text(strictjson.QuoteIntegers(fields["conversation"]))
		if !isText || fields["status"] == nil || len(fields) != 2 {
			return nil, errNotBatch.Withf("index %d: %s", i, errNotBatch.Description)
		}
		items[i] = batchItem{conversation, fields["status"]}
	}
	return items, nil
}

func (p *publication) runItem(item batchItem) *failure {
	refusal := p.validateRequest(item.conversation)
	if refusal == nil {
		refusal = p.add(item.payload, noPosition)
	}
	if refusal != nil {
		return p.reject(refusal, noPosition)
	}
	return p.flush()
}
