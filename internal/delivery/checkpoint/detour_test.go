package checkpoint

import (
	"testing"

	"github.com/nats-io/nats.go"
)

func TestRepeatedMessageIsAcceptedOnlyIfItWasMissed(t *testing.T) {
	f := repeatFilter{lastDirect: map[string]int64{}}
	for _, step := range []struct {
		name, subject, clock string
		recipients           []string
		want                 bool
	}{
		{"direct", "marks.n1", "100", nil, true},
		{"its repetition", "marks.n1.now", "100", []string{"n2"}, false},
		{"from another node", "marks.n4.now", "100", []string{"n2"}, true},
		{"for another node", "marks.n1.now", "101", []string{"n4"}, false},
		{"missed", "marks.n1.now", "101", []string{"n4", "n2"}, true},
		{"direct after the clock was set back", "marks.n1.now", "50", nil, true},
		{"missed after that", "marks.n1.now", "51", []string{"n2"}, true},
	} {
		m := &nats.Msg{Subject: step.subject, Header: nats.Header{clockHeader: {step.clock}, recipientHeader: step.recipients}}
		if got := f.accept(m, "n2"); got != step.want {
			t.Errorf("%s: got %v", step.name, got)
		}
	}
}
