package config

import (
	"errors"
	"fmt"
	"math"
	"net"
	"regexp"
	"strconv"
	"strings"
	"time"

	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/platform/options"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/platform/redact"
)

// kind describes how to parse one type of setting and store it in the options.
type kind struct {
	// want describes the valid values. It completes the sentence "it must be …".
	want string
	// set parses and stores the value. It returns errInvalidValue if want explains the problem,
	// an *Error if the problem is on a different line than the setting, or any other error for
	// a more specific message.
	set func(*app.Options, value) error
	// show formats the value for error messages. If nil, the value is shown as written in the
	// file.
	show func(value) string
}

var errInvalidValue = errors.New("invalid value")

// field returns a pointer to the option that a setting writes.
type field[T any] func(*app.Options) *T

// scalar returns a kind that converts a single parsed value with read and stores it in each
// field.
func scalar[T any](want string, read func(any) (T, error), to ...field[T]) kind {
	return kind{want: want, set: func(o *app.Options, v value) error {
		t, err := read(v.data)
		if err != nil {
			return err
		}
		for _, f := range to {
			*f(o) = t
		}
		return nil
	}}
}

type integer interface{ int | int64 }

func number[T integer](minValue, maxValue int64, to ...field[T]) kind {
	return scalar(fmt.Sprintf("%d to %d", minValue, maxValue), func(v any) (T, error) {
		n, ok := v.(int64)
		return T(n), checkRange(ok, n, minValue, maxValue)
	}, to...)
}

func size[T integer](minValue, maxValue int64, to ...field[T]) kind {
	want := fmt.Sprintf("%s to %s", sizeText(minValue), sizeText(maxValue))
	k := scalar(want, func(v any) (T, error) {
		n, ok := readSize(v)
		return T(n), checkRange(ok, n, minValue, maxValue)
	}, to...)
	k.show = func(v value) string {
		if n, ok := v.data.(int64); ok {
			return sizeText(n)
		}
		return v.String()
	}
	return k
}

func checkRange(ok bool, n, minValue, maxValue int64) error {
	if !ok || n < minValue || n > maxValue {
		return errInvalidValue
	}
	return nil
}

var sizePattern = regexp.MustCompile(`^(\d+)\s*(?:([kmgt])(i?b?))?$`)

// readSize parses a byte count: an integer, or a string like "64KB". Units are the same as for
// unquoted values: K is 1000; KB, Ki and KiB are 1024.
func readSize(v any) (int64, bool) {
	if n, ok := v.(int64); ok {
		return n, true
	}
	s, _ := v.(string)
	m := sizePattern.FindStringSubmatch(strings.ToLower(strings.TrimSpace(s)))
	if m == nil {
		return 0, false
	}
	n, err := strconv.ParseInt(m[1], 10, 64)
	base := int64(1024)
	if m[3] == "" {
		base = 1000
	}
	if m[2] != "" {
		for range strings.Index("kmgt", m[2]) + 1 {
			if n > math.MaxInt64/base {
				return 0, false
			}
			n *= base
		}
	}
	return n, err == nil
}

// sizeText formats a size in configuration syntax.
func sizeText(n int64) string {
	for i, unit := range []string{"TB", "GB", "MB", "KB"} {
		if u := int64(1) << (40 - 10*i); n >= u && n%u == 0 {
			return strconv.FormatInt(n/u, 10) + unit
		}
	}
	return strconv.FormatInt(n, 10)
}

func duration(minValue, maxValue time.Duration, to ...field[time.Duration]) kind {
	want := fmt.Sprintf("%s to %s", durationText(minValue), durationText(maxValue))
	return scalar(want, func(v any) (time.Duration, error) {
		d, err := readDuration(v)
		if err == nil && (d < minValue || d > maxValue) {
			err = errInvalidValue
		}
		return d, err
	}, to...)
}

var errNotDuration = errors.New(`write a duration like "90s", "5m" or "24h"`)

// readDuration parses "1h30m" or, as in nats.conf, a whole number of seconds.
func readDuration(v any) (time.Duration, error) {
	switch v := v.(type) {
	case int64:
		if v != 0 && v%1e6 == 0 { // an unquoted 5m parses as five million
			return 0, fmt.Errorf(`without quotes, m means million: put minutes in quotes: "%dm"`, v/1e6)
		}
		if v < 0 || v > math.MaxInt64/int64(time.Second) {
			return 0, errInvalidValue
		}
		return time.Duration(v) * time.Second, nil
	case string:
		d, err := options.ParseDuration(v)
		if err != nil {
			return 0, errNotDuration
		}
		return d, nil
	}
	return 0, errNotDuration
}

// durationText formats a duration without trailing zero units.
func durationText(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

var errNotText = errors.New("it must be text: put it in quotes")

func text(to ...field[string]) kind {
	return scalar("text", func(v any) (string, error) {
		s, err := readText(v)
		if err == nil && !utf8.ValidString(s) { // possible through a \x escape or the environment
			err = errors.New("it must be UTF-8")
		}
		return s, err
	}, to...)
}

func readText(v any) (string, error) {
	s, ok := v.(string)
	if !ok {
		return "", errNotText
	}
	return s, nil
}

func boolean(to ...field[bool]) kind { return booleanWith(true, to...) }

// negated is for a setting whose default is true. false sets the field to true.
func negated(to ...field[bool]) kind { return booleanWith(false, to...) }

func booleanWith(yes bool, to ...field[bool]) kind {
	return scalar("true or false", func(v any) (bool, error) {
		b, ok := v.(bool)
		if !ok {
			return false, errInvalidValue
		}
		return b == yes, nil
	}, to...)
}

// choice accepts one of two words. The word yes sets the field to true.
func choice(no, yes string, to ...field[bool]) kind {
	return scalar(no+" or "+yes, func(v any) (bool, error) {
		if v != no && v != yes {
			return false, errInvalidValue
		}
		return v == yes, nil
	}, to...)
}

func address(to ...field[string]) kind {
	return scalar(`host:port, such as "127.0.0.1:8080"`, func(v any) (string, error) {
		s, ok := v.(string)
		if !ok || CheckAddress(s) != nil {
			return "", errInvalidValue
		}
		return s, nil
	}, to...)
}

// CheckAddress validates a listen address of the form host:port. An empty host means all
// interfaces, and port 0 picks a free port.
func CheckAddress(s string) error {
	host, port, err := net.SplitHostPort(s)
	if err != nil || strings.ContainsAny(host, " /@") {
		return fmt.Errorf("address %q: it must be host:port, such as 127.0.0.1:8080", redact.Value(s))
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || strconv.FormatUint(n, 10) != port {
		return fmt.Errorf("address %q: the port must be a number from 0 to 65535", redact.Value(s))
	}
	return nil
}
