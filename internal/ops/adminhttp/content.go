package adminhttp

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// Limits of a page of runs, as in the run service.
const defaultRuns, maxRuns = 50, 100

func listRuns(c *call) (err error) {
	request := c.urlFields()
	if request["limit"], err = c.query.Count("limit", defaultRuns, maxRuns); err != nil {
		return err
	}
	for name, fallback := range map[string]bool{"steps": true, "nested": false, "silent": false, "oldest_first": false} {
		if _, given := request[name]; given {
			if request[name], err = c.query.LenientBool(name, fallback); err != nil {
				return err
			}
		}
	}
	var page json.RawMessage
	if err := c.request(c.operation, request, &page); err != nil {
		return err
	}
	if page, err = httpapi.WithNextCursor(page); err != nil {
		return err
	}
	return c.r.ReplyRaw(http.StatusOK, page)
}

func countRuns(c *call) error { return c.relay(http.StatusOK, fields{"counts": true}) }

// showRun returns a run with its whole text, which the service sends in pages.
func showRun(c *call) (err error) {
	request := c.urlFields()
	if request["parts"], err = c.query.LenientBool("parts", true); err != nil {
		return err
	}
	fetch := func() ([]byte, error) {
		var page json.RawMessage
		err := c.request(c.operation, request, &page)
		return page, err
	}
	run, err := fetch()
	if err != nil {
		return err
	}
	return c.r.ReplyStreamed(func(w io.Writer) ([]byte, error) {
		return runop.StreamPages(w, run, func(cursor string) ([]byte, error) {
			request["cursor"] = cursor
			return fetch()
		})
	})
}

// publishStatus passes the body on byte for byte, so that it is validated as it was sent.
func publishStatus(c *call) error {
	body, err := c.body(status.MaxMessageBytes)
	if err != nil {
		return err
	}
	if body = bytes.TrimPrefix(body, []byte(textenc.BOM)); !json.Valid(body) {
		if _, err := status.CategoryOf(body); err != nil {
			return err
		}
		return status.ErrBadRequest.Withf("the body is not valid JSON")
	}
	id, err := json.Marshal(c.r.PathValue("id"))
	if err != nil {
		return err
	}
	var reply json.RawMessage
	if err := c.send(c.operation, fmt.Appendf(nil, `{"id":%s,"status":%s}`, id, body), &reply); err != nil {
		return err
	}
	return c.r.ReplyRaw(http.StatusOK, reply)
}
