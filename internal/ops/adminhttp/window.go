package adminhttp

import (
	"strconv"
	"strings"

	"github.com/statuswire/statuswire/status"
)

// window holds the parameters that history and the audit log share.
type window struct {
	period
	limit  int
	newest bool   // order=newest
	after  uint64 // a sequence
}

func (c *call) window() (w window, err error) {
	if w.limit, err = c.number("limit", maxPage, maxPage); err != nil {
		return w, err
	}
	if w.since, err = c.timestamp("since"); err != nil {
		return w, err
	}
	if w.until, err = c.timestamp("until"); err != nil {
		return w, err
	}
	switch order := c.query["order"]; strings.ToLower(order) {
	case "", "oldest":
	case "newest":
		w.newest = true
	default:
		return w, status.ErrBadRequest.Withf("parameter order is %s: use oldest or newest", status.Quote(order))
	}
	text, ok := c.query["after"]
	if !ok {
		return w, nil
	}
	if w.newest {
		return w, status.ErrBadRequest.Withf("parameter after reads oldest first: omit order")
	}
	if w.after, err = strconv.ParseUint(text, 10, 63); err != nil {
		return w, status.ErrBadRequest.Withf("parameter after is %s: use a sequence number, such as up_to_seq of the last reply", status.Quote(text))
	}
	return w, nil
}

// list names a list in its cursors, which are valid in one direction only.
func (w window) list(name string) string {
	if w.newest {
		return "newest." + name
	}
	return name
}
