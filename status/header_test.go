package status_test

import (
	"errors"
	"maps"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/status"
)

type header = map[string][]string

func TestNormalizeHeaderReturnsStoredHeaders(t *testing.T) {
	for _, c := range []struct {
		name string
		in   header
		n    status.Normalized
		want header
	}{
		{"no headers", nil, status.Normalized{}, nil},
		{
			"custom and trace headers",
			header{"X-Build": {"7", "8"}, "traceparent": {"00-a-b-01"}, "tracestate": {"x=y"}, "Natsy": {"1"}, "Statuses": {"2"}},
			status.Normalized{},
			header{"X-Build": {"7", "8"}, "traceparent": {"00-a-b-01"}, "tracestate": {"x=y"}, "Natsy": {"1"}, "Statuses": {"2"}},
		},
		{
			"header id is scoped by subject",
			header{"Nats-Msg-Id": {"7"}},
			status.Normalized{},
			header{"Nats-Msg-Id": {"c1.engine.7"}},
		},
		{
			"id and priority from the body",
			nil,
			status.Normalized{ID: "7", Priority: status.PriorityLow},
			header{"Nats-Msg-Id": {"c1.engine.7"}, "Status-Id": {"7"}, "Status-Priority": {"low"}},
		},
		{
			"header id takes precedence for deduplication",
			header{"Nats-Msg-Id": {"try-2"}},
			status.Normalized{ID: "7"},
			header{"Nats-Msg-Id": {"c1.engine.try-2"}, "Status-Id": {"7"}},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			before := maps.Clone(c.in)
			got, err := status.NormalizeHeader(c.in, c.n, "c1", "engine")
			if err != nil {
				t.Fatal(err)
			}
			if !reflect.DeepEqual(got, c.want) {
				t.Errorf("got %v, want %v", got, c.want)
			}
			if !reflect.DeepEqual(c.in, before) {
				t.Errorf("the publisher's headers were changed to %v", c.in)
			}
		})
	}
}

func TestNormalizeHeaderRejectsInvalidHeaders(t *testing.T) {
	many := header{}
	for i := range status.MaxHeaders + 1 {
		many["X-"+strconv.Itoa(i)] = []string{"1"}
	}
	for _, c := range []struct {
		name string
		in   header
		want *status.Error
		text string
	}{
		{"a forged sequence", header{"Nats-Sequence": {"999"}}, status.ErrHeaderNotAllowed, `header "Nats-Sequence" is not allowed`},
		{"a forged sequence in lower case", header{"nats-sequence": {"999"}}, status.ErrHeaderNotAllowed, `"nats-sequence"`},
		{"a forged sequence in mixed case", header{"nAtS-Sequence": {"999"}}, status.ErrHeaderNotAllowed, `"nAtS-Sequence"`},
		{"a forged sequence with a space", header{"Nats-Sequence ": {"999"}}, status.ErrBadHeader, `"Nats-Sequence "`},
		{"a forged sequence after a tab", header{"\tNats-Sequence": {"999"}}, status.ErrBadHeader, `"\tNats-Sequence"`},
		{"a rollup", header{"Nats-Rollup": {"all"}}, status.ErrHeaderNotAllowed, `"Nats-Rollup"`},
		{"another stream expected", header{"Nats-Expected-Stream": {"X"}}, status.ErrWrongStream, "expected stream does not match (err_code 10060)"},
		{"a second stream expected", header{"Nats-Expected-Stream": {"STATUS", "status"}}, status.ErrWrongStream, "does not match"},
		{"a sequence expected", header{"Nats-Expected-Last-Sequence": {"1"}}, status.ErrHeaderNotAllowed, `"Nats-Expected-Last-Sequence"`},
		{"a trace destination", header{"Nats-Trace-Dest": {"x"}}, status.ErrHeaderNotAllowed, `"Nats-Trace-Dest"`},
		{"a mark of the history", header{status.HeaderOlder: {"true"}}, status.ErrHeaderNotAllowed, `"Status-Older"`},
		{"a reserved name", header{"Status-Priority": {"urgent"}}, status.ErrHeaderNotAllowed, `"Status-Priority"`},
		{"a reserved name in lower case", header{"status-id": {"1"}}, status.ErrHeaderNotAllowed, `"status-id"`},
		{"a control message's status", header{"Status": {"503"}}, status.ErrHeaderNotAllowed, `"Status"`},
		{"the id misspelled", header{"Nats-Msg-ID": {"7"}}, status.ErrHeaderNotAllowed, "spelled Nats-Msg-Id"},
		{"the id twice", header{"Nats-Msg-Id": {"7", "8"}}, status.ErrBadHeader, "2 times"},
		{"an empty id", header{"Nats-Msg-Id": {""}}, status.ErrBadID, "header Nats-Msg-Id is empty"},
		{"an id too long", header{"Nats-Msg-Id": {strings.Repeat("x", 129)}}, status.ErrBadID, "129 bytes"},
		{"33 headers", many, status.ErrTooManyHeaders, "33 headers"},
		{"33 values of one header", header{"X": make([]string, 33)}, status.ErrTooManyHeaders, "33 headers"},
		{"more than 4 KiB", header{"X": {strings.Repeat("x", 4<<10)}}, status.ErrTooManyHeaders, "of 4101 bytes"},
		{"an empty name", header{"": {"1"}}, status.ErrBadHeader, "name is empty"},
		{"a name with a colon", header{"a:b": {"1"}}, status.ErrBadHeader, `"a:b"`},
		{"a name that nats.go cannot publish", header{"a/b": {"1"}}, status.ErrBadHeader, `the character '/'`},
		{"a non-ASCII name", header{"ſtatus-Id": {"1"}}, status.ErrBadHeader, "ſtatus-Id"},
		{"a value with a line break", header{"X": {"1\r\nNats-Sequence: 9"}}, status.ErrBadHeader, "one line"},
		{"a value that is not UTF-8", header{"X": {"\xff"}}, status.ErrBadHeader, "UTF-8"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := status.NormalizeHeader(c.in, status.Normalized{ID: "1"}, "c1", "engine")
			if !errors.Is(err, c.want) {
				t.Fatalf("got %v and %v, want %v", got, err, c.want)
			}
			if !strings.Contains(err.Error(), c.text) {
				t.Errorf("got %q, want it to contain %q", err, c.text)
			}
		})
	}
}

func TestNormalizerAgreesWithNormalizeWithoutAllocating(t *testing.T) {
	now := time.Now()
	published := []status.HeaderField{{Name: []byte("traceparent"), Value: []byte("00-a-b-01")}}
	var reused status.Normalizer
	for _, payload := range []string{
		`{"text":"a","id":"first-of-many","priority":"low","metadata":{"step":3}}`,
		`{"text":"b"}`,
		`{"text":"c","category":"engine","timestamp":"2024-01-19T12:00:00Z","id":"7"}`,
	} {
		in := []byte(payload)
		var data []byte
		var fields []status.HeaderField
		allocs := testing.AllocsPerRun(10, func() {
			data, _ = reused.Payload(in, "engine", now)
			fields, _ = reused.Header(published, "c1", "engine")
		})
		if allocs != 0 {
			t.Errorf("%s: %v allocations", payload, allocs)
		}
		n, err := status.Normalize(in, "engine", now)
		if err != nil {
			t.Fatal(err)
		}
		want, err := status.NormalizeHeader(header{"traceparent": {"00-a-b-01"}}, n, "c1", "engine")
		if err != nil {
			t.Fatal(err)
		}
		got := header{}
		for _, f := range fields {
			got[string(f.Name)] = append(got[string(f.Name)], string(f.Value))
		}
		if string(data) != string(n.Data) || !reflect.DeepEqual(got, want) {
			t.Errorf("got %s %v, want %s %v", data, got, n.Data, want)
		}
	}
}
