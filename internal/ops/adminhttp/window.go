package adminhttp

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/statuswire/statuswire/status"
)

// window holds the parameters that history and the audit log share.
type window struct {
	period
	limit  int
	newest bool   // order=newest
	after  uint64 // start after this sequence
}

func (c *call) window() (w window, err error) {
	var errs [3]error
	w.limit, errs[0] = c.query.Count("limit", maxPage, maxPage)
	w.since, errs[1] = c.query.Time("since")
	w.until, errs[2] = c.query.Time("until")
	if err := cmp.Or(errs[:]...); err != nil {
		return w, err
	}
	switch strings.ToLower(c.query["order"]) {
	case "", "oldest":
	case "newest":
		w.newest = true
	default:
		return w, c.query.Invalid("order", "use oldest or newest")
	}
	text, ok := c.query["after"]
	if !ok {
		return w, nil
	}
	if w.newest {
		return w, status.ErrBadRequest.Withf("parameter after reads oldest first: omit order")
	}
	if w.after, err = strconv.ParseUint(text, 10, 63); err != nil {
		return w, c.query.Invalid("after", "use a sequence number, such as up_to_seq of the last reply")
	}
	return w, nil
}

// list returns the list name to store in cursors, which are valid for one sort order only.
func (w window) list(name string) string {
	if w.newest {
		return "newest." + name
	}
	return name
}
