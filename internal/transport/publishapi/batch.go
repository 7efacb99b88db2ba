package publishapi

import (
	"bytes"
	"context"
	"net/http"
	"slices"
	"sync"
	"unicode/utf8"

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
	// maxBatchDepth is where encoding/json gives up. Before that, only the deep status is rejected.
	maxBatchDepth = 10_000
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
	var check batchCheck
	body, err := r.ReadCheckedBody(maxBatchBytes, &check)
	var items []batchItem
	refusal := check.refusal
	if err == nil {
		items, refusal = parseBatch(body)
	}
	if refusal != nil {
		a.sink.Rejected(refusal)
		return httpapi.FromNATS(refusal)
	}
	if err != nil {
		return err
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

// batchCheck refuses a body as soon as the part that has arrived cannot begin a batch.
type batchCheck struct {
	shape   strictjson.Shape
	refusal *status.Error
}

func (c *batchCheck) Write(piece []byte) (int, error) {
	switch c.shape.Scan(piece); {
	case c.shape.Kind == '{', c.shape.Depth > maxBatchDepth:
		c.refusal = errNotBatch
	case c.shape.Entries > maxBatchLength:
		c.refusal = errBatchTooLong
	default:
		return len(piece), nil
	}
	return 0, c.refusal
}

// parseBatch splits a body that has passed batchCheck. The items alias it.
func parseBatch(body []byte) ([]batchItem, *status.Error) {
	if body = httpapi.TrimJSON(body); !strictjson.IsList(body) {
		return nil, errNotBatch
	}
	items := []batchItem{}
	for _, element := range strictjson.Entries(body) {
		item, ok := parseBatchItem(element)
		if !ok {
			return nil, errNotBatch.Withf("index %d: %s", len(items), errNotBatch.Description)
		}
		items = append(items, item)
	}
	return items, nil
}

func parseBatchItem(element []byte) (item batchItem, ok bool) {
	if element[0] != '{' || !utf8.Valid(element) {
		return item, false
	}
	hasConversation := false
	for rawName, value := range strictjson.Entries(element) {
		switch name, _ := strictjson.Text(rawName); {
		case name == "status" && item.payload == nil:
			item.payload = value
		case name == "conversation" && !hasConversation && value[0] != '[':
			if item.conversation, hasConversation = strictjson.Text(strictjson.QuoteIntegers(value)); !hasConversation {
				return item, false
			}
		default:
			return item, false
		}
	}
	return item, hasConversation && item.payload != nil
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
