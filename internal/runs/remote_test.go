package runs

import (
	"bytes"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

func FuzzUnpack(f *testing.F) {
	f.Add([]byte(`{"text":"a"}`))
	f.Add([]byte("\x00\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"))
	f.Fuzz(func(t *testing.T, data []byte) {
		want := natsproto.AppendFields(nil, nats.Header{headerSubject: {"status.c.engine", "key"}})
		count := 0
		for header, got := range unpack(append(appendPacked(appendPacked(nil, want, data), want, data), data...)) {
			count++
			isIntact := bytes.Equal(header, want) && bytes.Equal(got, data)
			if count <= 2 && !isIntact {
				t.Errorf("message %d is %v %q", count, header, got)
			}
		}
		if count < 2 {
			t.Errorf("got %d messages", count)
		}
	})
}
