package inproc

import (
	"fmt"
	"reflect"
	"strconv"

	"github.com/nats-io/nats.go"
)

// A Tap recognizes its messages by the sid, which nats.go keeps in a private field. If a program selects a
// version without that field, nats.go parses the messages instead. The Tap then gives it one operation
// per read, and calls the handler before the next, so the order stays the same.

var sidField, _ = reflect.TypeFor[nats.Subscription]().FieldByName("sid")

// Fast reports whether a Tap can bypass this version of nats.go.
func Fast() bool { return sidField.Type == reflect.TypeFor[int64]() }

// keyOf returns a subscription's sid, or else a key that no sid equals.
func (t *Tap) keyOf(sub *nats.Subscription) string {
	if !t.isFast {
		return fmt.Sprintf("%p", sub)
	}
	return strconv.FormatInt(reflect.ValueOf(sub).Elem().FieldByIndex(sidField.Index).Int(), 10)
}

// handleParsed handles the message of the previous read, if there was one.
func (c *conn) handleParsed() {
	select {
	case parsed := <-c.tap.parsed:
		if sub := c.tap.find([]byte(c.tap.keyOf(parsed.Sub))); sub != nil {
			m := msgOf(parsed)
			m.Backlog = c.backlogRun > backlogBytes
			c.active = sub
			sub.Message(m)
		}
	default:
	}
}
