package runs

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/nats-io/nats.go"
)

func FuzzUnpack(f *testing.F) {
	f.Add([]byte(`{"text":"a"}`))
	f.Add([]byte("\x00\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"))
	f.Fuzz(func(t *testing.T, data []byte) {
		m := &nats.Msg{Header: nats.Header{headerSubject: {"status.c.engine", "key"}}, Data: data}
		count := 0
		for header, got := range unpack(append(appendPacked(appendPacked(nil, m), m), data...)) {
			count++
			isIntact := reflect.DeepEqual(header, m.Header) && bytes.Equal(got, data)
			if count <= 2 && !isIntact {
				t.Errorf("message %d is %v %q", count, header, got)
			}
		}
		if count < 2 {
			t.Errorf("got %d messages", count)
		}
	})
}
