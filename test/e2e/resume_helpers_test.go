package e2e

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
)

// publisher publishes to c1 with the service key.
type publisher struct {
	t  testing.TB
	js jetstream.JetStream
}

func newPublisher(t testing.TB, s *statuswire) publisher {
	t.Helper()
	js, err := jetstream.New(connectAs(t, s, "service"), longJetStreamTimeout)
	if err != nil {
		t.Fatal(err)
	}
	return publisher{t, js}
}

// publish returns the sequence of the last of the texts.
func (p publisher) publish(category string, texts ...string) (seq uint64) {
	p.t.Helper()
	for _, text := range texts {
		ack, err := p.js.Publish(p.t.Context(), "status.c1."+category, fmt.Appendf(nil, `{"text":%q}`, text))
		if err != nil {
			p.t.Fatal(err)
		}
		seq = ack.Sequence
	}
	return seq
}
