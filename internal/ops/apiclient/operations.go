package apiclient

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/status"
)

// longPoll is below the read timeout that a proxy needs for SSE.
const longPoll = "20s"

// Status is a status to publish, with the fields that make it part of a run.
type Status struct {
	status.Message
	Run     string         `json:"run,omitempty"`
	Attempt status.Attempt `json:"attempt,omitempty"`
	Append  string         `json:"append,omitempty"`
	Replace bool           `json:"replace,omitempty"`
}

// Publish stores up to 1,000 statuses in order. A retry with the same key stores only the
// missing ones.
func (c *Client) Publish(ctx context.Context, key string, statuses []Status) error {
	var reply struct{ Joined *bool }
	err := c.call(ctx, http.MethodPost, "/statuses", http.Header{"Idempotency-Key": {key}}, statuses, &reply)
	if err == nil && reply.Joined != nil && !*reply.Joined {
		return status.ErrRunNotFound
	}
	return err
}

// Change sends a service's request other than get and list.
func (c *Client) Change(ctx context.Context, r status.RunRequest) (run status.Run, err error) {
	op, _ := runop.Find(r.Op)
	_, path, _ := strings.Cut(op.Path, "{conversation}")
	path = strings.NewReplacer("{run}", url.PathEscape(r.Run), "{question}", url.PathEscape(r.Question)).Replace(path)
	shorten.Request(&r)
	r.Run, r.Question = "", ""
	body := struct {
		status.RunRequest
		Op string `json:"op,omitempty"` // hides the embedded field
	}{RunRequest: r}
	err = c.call(ctx, op.Method, path, nil, body, &run)
	return run, err
}

// Run returns a run without its text.
func (c *Client) Run(ctx context.Context, id string) (run status.Run, err error) {
	err = c.get(ctx, "/runs/"+url.PathEscape(id)+"?parts=false", &run)
	return run, err
}

// AwaitChange returns the run, without its text, once it differs from known or the long poll ends.
func (c *Client) AwaitChange(ctx context.Context, known status.Run) (run status.Run, err error) {
	err = c.get(ctx, fmt.Sprintf("/runs/%s?parts=false&wait=%s&rev=%d", url.PathEscape(known.ID), longPoll, known.Rev), &run)
	if err != nil {
		return known, err
	}
	return run, nil
}

// RunPage returns one page of a run and its text, for runop.JoinPages. The first cursor is "first".
func (c *Client) RunPage(ctx context.Context, id, cursor string) (page json.RawMessage, err error) {
	err = c.get(ctx, "/runs/"+url.PathEscape(id)+"?cursor="+url.QueryEscape(cursor), &page)
	return page, err
}

// ListRuns returns the encoded list of the newest runs in the comma-separated states.
func (c *Client) ListRuns(ctx context.Context, states status.RunState, limit int) (list json.RawMessage, err error) {
	err = c.get(ctx, fmt.Sprintf("/runs?state=%s&limit=%d", states, limit), &list)
	return list, err
}

func (c *Client) get(ctx context.Context, path string, reply any) error {
	return c.call(ctx, http.MethodGet, path, nil, nil, reply)
}
