package httpapi

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/statuswire/statuswire/status"
)

// Query holds the parameters of a URL. Its methods return errors for the client.
type Query map[string]string

// listParameters hold comma-separated lists. Many clients repeat the parameter instead.
var listParameters = []string{"categories", "state", "bring_back"}

// ParseQuery parses a raw query that may contain each of the known parameters once. A list may
// be repeated, and its values are joined with commas.
func ParseQuery(raw string, known ...string) (Query, error) {
	values, err := url.ParseQuery(raw)
	if err != nil {
		return nil, status.ErrBadRequest.Withf("the URL query is malformed: percent-encode any %% or ; in it")
	}
	q := make(Query, len(values))
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch value := strings.Join(values[name], ","); {
		case len(known) == 0:
			return nil, status.ErrBadRequest.Withf("unknown parameter %s: this route takes no parameters; send the token in the Authorization header", status.Quote(name))
		case !slices.Contains(known, name):
			return nil, status.ErrBadRequest.Withf("unknown parameter %s: valid parameters are %s; send the token in the Authorization header", status.Quote(name), strings.Join(known, ", "))
		case len(values[name]) > 1 && !slices.Contains(listParameters, name):
			return nil, status.ErrBadRequest.Withf("parameter %s appears more than once", name)
		case !utf8.ValidString(value):
			return nil, status.ErrBadRequest.Withf("parameter %s is not percent-encoded UTF-8", name)
		default:
			q[name] = value
		}
	}
	return q, nil
}

// Invalid returns the error for a parameter's value. advice says what is accepted.
func (q Query) Invalid(name, advice string) error {
	return status.ErrBadRequest.Withf("parameter %s is %s: %s", name, status.Quote(q[name]), advice)
}

// optional converts a parameter with parse, or returns fallback if it is absent.
func optional[T any](q Query, name string, fallback T, advice string, parse func(string) (T, error)) (T, error) {
	text, ok := q[name]
	if !ok {
		return fallback, nil
	}
	v, err := parse(text)
	if err != nil {
		return fallback, q.Invalid(name, advice)
	}
	return v, nil
}

// Bool returns a parameter that is "true" or "false", or fallback if it is absent.
func (q Query) Bool(name string, fallback bool) (bool, error) {
	if text, ok := q[name]; ok && text != "true" && text != "false" {
		return fallback, q.Invalid(name, "it must be true or false")
	}
	return q.LenientBool(name, fallback)
}

// LenientBool is Bool that also accepts the other spellings of strconv.ParseBool, such as 1.
func (q Query) LenientBool(name string, fallback bool) (bool, error) {
	return optional(q, name, fallback, "it must be true or false", strconv.ParseBool)
}

// Int returns a whole number, or nil if it is absent.
func (q Query) Int(name string) (*int64, error) {
	return optional(q, name, nil, "it must be a number", func(text string) (*int64, error) {
		n, err := strconv.ParseInt(text, 10, 64)
		return &n, err
	})
}

// Count returns a number from 1 to limit, or fallback if it is absent.
func (q Query) Count(name string, fallback, limit int) (int, error) {
	return optional(q, name, fallback, "use 1 to "+strconv.Itoa(limit), func(text string) (int, error) {
		n, err := strconv.Atoi(text)
		if n < 1 || n > limit {
			err = strconv.ErrRange
		}
		return n, err
	})
}

// Sequence returns a sequence number from an earlier reply, or 0 if it is absent.
func (q Query) Sequence(name string) (uint64, error) {
	return optional(q, name, 0, "it must be a sequence number", func(text string) (uint64, error) { return strconv.ParseUint(text, 10, 64) })
}

// Time returns a timestamp, or the zero time if it is absent.
func (q Query) Time(name string) (time.Time, error) {
	text, ok := q[name]
	if !ok {
		return time.Time{}, nil
	}
	zone := strings.LastIndexByte(text, ' ') + 1
	t, err := status.ParseTime(strings.TrimSuffix(text[:zone], " ") + "+" + text[zone:]) // restore an unescaped + in the zone offset
	if err != nil {
		if t, err = status.ParseTime(text); err != nil {
			return t, status.ErrBadRequest.Withf("parameter %s: %v", name, err)
		}
	}
	// nats-server converts it to nanoseconds, which overflow in 1678 and 2262.
	if t.Unix() < 1 {
		return time.Unix(1, 0).UTC(), nil
	}
	if t.Year() > 2200 {
		return time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC), nil
	}
	return t, nil
}

// Categories returns the parameter categories, a list like "engine,tool", in its order and
// without duplicates. It returns nil if the parameter is absent.
func (q Query) Categories() ([]status.Category, error) {
	list, ok := q["categories"]
	if !ok {
		return nil, nil
	}
	var all []status.Category
	for name := range strings.SplitSeq(list, ",") {
		c, err := status.ParseCategory(name)
		if err != nil {
			return nil, status.ErrBadRequest.Withf("parameter categories must be a list like engine,tool: %v", err)
		}
		if !slices.Contains(all, c) {
			all = append(all, c)
		}
	}
	return all, nil
}
