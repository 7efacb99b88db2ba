package audit

import (
	"context"
	"encoding/json"
	"fmt"
)

// Maximum lengths of a record's strings.
const (
	MaxNameBytes = maxNameBytes
	MaxTextBytes = maxTextBytes
)

// NewWithWriter creates a Recorder that passes records to write, so that tests can use a fake
// clock without a network.
func NewWithWriter(write func(Record) error, opts Options) *Recorder {
	return newRecorder(testWriter(write), opts)
}

func testWriter(write func(Record) error) writer {
	return func(_ context.Context, subject, _ string, data []byte) error {
		var r Record
		if err := json.Unmarshal(data, &r); err != nil {
			return err
		}
		if subject != r.Kind.subject() {
			return fmt.Errorf("a record of kind %q on %q", r.Kind, subject)
		}
		return write(r)
	}
}

// Cost returns the bytes charged to the budget for the event's record.
func Cost(e Event, node string) int {
	t := newTable("", Budget{}, Options{Node: node})
	return t.cost(recordOf(e.sanitize(e.Time)))
}

// OverflowRecordCost returns the maximum size of a table's overflow record.
func OverflowRecordCost() int {
	t := newTable("records_of_strangers", Budget{}, Options{})
	return t.cost(Record{Kind: KindOverflow, Limit: t.name, Reason: reasonOverflow})
}

// Encoded returns the event's record as it is written to the stream.
func Encoded(e Event) []byte {
	text, err := recordOf(e.sanitize(e.Time)).encode()
	if err != nil {
		panic(err)
	}
	return text
}
