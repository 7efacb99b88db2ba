package adminhttp

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/status"
)

// Limits of a page of runs, as in the run service.
const defaultRuns, maxRuns = 50, 100

func listRuns(c *call) (err error) {
	request := c.urlFields()
	if request["limit"], err = c.number("limit", defaultRuns, maxRuns); err != nil {
		return err
	}
	var page struct {
		Runs json.RawMessage
		Next string
	}
	if err := c.ask(c.operation, request, &page); err != nil {
		return err
	}
	reply := fields{"runs": page.Runs}
	if page.Next != "" {
		reply["next_cursor"] = page.Next
	}
	return c.reply(http.StatusOK, reply)
}

// showRun returns a run with its whole text, which the service sends in pages.
func showRun(c *call) (err error) {
	request := c.urlFields()
	if text, ok := c.query["parts"]; ok {
		if request["parts"], err = strconv.ParseBool(text); err != nil {
			return status.ErrBadRequest.Withf("parameter parts is %s: use true or false", status.Quote(text))
		}
	}
	var run status.Run
	if err := c.ask(c.operation, request, &run); err != nil {
		return err
	}
	for run.More != "" {
		var page status.Run
		request["cursor"] = run.More
		if err := c.ask(c.operation, request, &page); err != nil {
			return err
		}
		for name, text := range page.Parts {
			run.Parts[name] += text
		}
		run.More = page.More
	}
	return c.reply(http.StatusOK, run)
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
	id, err := json.Marshal(c.path["id"])
	if err != nil {
		return err
	}
	var reply json.RawMessage
	if err := c.send(c.operation, fmt.Appendf(nil, `{"id":%s,"status":%s}`, id, body), &reply); err != nil {
		return err
	}
	c.write(http.StatusOK, reply)
	return nil
}
