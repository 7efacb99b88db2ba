package publishapi

import (
	"bytes"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const (
	batchPath      = "/v1/statuses"
	maxBatchLength = ingest.MaxBurst
	maxBatchBytes  = ingest.MaxBatchBytes
	// maxBatchDepth is where encoding/json gives up. Before that, only the deep status is rejected.
	maxBatchDepth = 10_000
)

var (
	errNotBatch      = status.ErrBadRequest.Withf(`the body must be a JSON array in UTF-8, of objects with only "conversation", "status" and optionally "id"`)
	errBatchTooLong  = status.ErrTooLarge.Withf("the batch has more than %d statuses: split it", maxBatchLength)
	errBatchWithAKey = status.ErrBadRequest.Withf("a batch takes no Idempotency-Key: give each status an id")
)

type batchItem struct {
	conversation string
	payload      []byte
	id           string // for a status that has none
}

// batchCheck refuses a body as soon as the part that has arrived cannot begin a batch.
type batchCheck struct {
	shape   strictjson.Shape
	refusal *status.Error
	items   []batchItem // an empty buffer for parse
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

// parseWhole checks and parses a body that has arrived in one piece.
func (c *batchCheck) parseWhole(body []byte) ([]batchItem, *status.Error) {
	if len(body) > maxBatchBytes {
		return nil, status.ErrTooLarge.Withf("the batch has %d bytes, at most %d are allowed: split it", len(body), maxBatchBytes)
	}
	if _, err := c.Write(body); err != nil {
		return nil, c.refusal
	}
	return c.parse(body)
}

// parse splits the body that has passed the check. The items alias it.
func (c *batchCheck) parse(body []byte) ([]batchItem, *status.Error) {
	list := httpapi.TrimJSON(body)
	if !strictjson.IsList(list) {
		if err := strictjson.SyntaxError(bytes.TrimPrefix(body, []byte(textenc.BOM))); err != nil {
			return nil, errNotBatch.Withf("%s: %v", errNotBatch.Description, err)
		}
		return nil, errNotBatch
	}
	if c.items == nil || cap(c.items) < c.shape.Entries {
		c.items = make([]batchItem, 0, c.shape.Entries)
	}
	for _, element := range strictjson.Entries(list) {
		item, ok := parseBatchItem(element)
		if !ok {
			return nil, errNotBatch.Withf("index %d: %s", len(c.items), errNotBatch.Description)
		}
		c.items = append(c.items, item)
	}
	return c.items, nil
}

func parseBatchItem(element []byte) (item batchItem, ok bool) {
	if element[0] != '{' || !utf8.Valid(element) {
		return item, false
	}
	hasConversation := false
	for rawName, value := range strictjson.Entries(element) {
		decodedName, _ := strictjson.BorrowText(rawName)
		switch name := textenc.BorrowString(decodedName); {
		case name == "status" && item.payload == nil:
			item.payload = value
		case name == "conversation" && !hasConversation && value[0] != '[':
			if item.conversation, hasConversation = strictjson.Text(strictjson.QuoteIntegers(value)); !hasConversation {
				return item, false
			}
		case name == "id" && item.id == "":
			id, _ := strictjson.BorrowText(value)
			item.id = textenc.BorrowString(id)
			if item.id == "" {
				return item, false
			}
		default:
			return item, false
		}
	}
	return item, hasConversation && item.payload != nil
}
