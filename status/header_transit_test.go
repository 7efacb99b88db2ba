package status_test

import (
	"errors"
	"maps"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/status"
)

func republished(own header) header {
	h := header{
		"Nats-Stream": {"ORDERS"}, "Nats-Subject": {"orders.1"}, "Nats-Sequence": {"999"},
		"Nats-Time-Stamp": {"2024-01-19T12:00:00Z"}, "Nats-Last-Sequence": {"998"},
	}
	maps.Copy(h, own)
	return h
}

func TestHeadersOfTheRouteAreNotStored(t *testing.T) {
	own, full := header{"X-Build": {"7"}}, header{}
	for i := range status.MaxHeaders {
		full["X-"+strconv.Itoa(i)] = []string{"1"}
	}
	for name, c := range map[string]struct{ in, want header }{
		"the expected stream":        {header{"Nats-Expected-Stream": {"STATUS"}, "X-Build": {"7"}}, own},
		"an empty expectation":       {header{"Nats-Expected-Stream": {""}, "X-Build": {"7"}}, own},
		"a service import":           {header{"Nats-Request-Info": {`{"acc":"A"}`}, "Nats-Trace-Dest": {"trace disabled"}, "X-Build": {"7"}}, own},
		"a traced hop":               {header{"Nats-Trace-Hop": {"1"}, "Nats-Trace-Dest": {"traces"}, "X-Build": {"7"}}, own},
		"a pinned consumer":          {header{"Nats-Pin-Id": {"p"}, "X-Build": {"7"}}, own},
		"a sourced message":          {header{"Nats-Stream-Source": {"ORDERS 1 > >"}, "Nats-TTL": {"1s"}, "X-Build": {"7"}}, own},
		"a scheduled message":        {header{"Nats-Scheduler": {"s.1"}, "Nats-Schedule-Next": {"purge"}, "X-Build": {"7"}}, own},
		"a republished message":      {republished(own), own},
		"a batch of a direct get":    {republished(header{"Nats-Num-Pending": {"3"}, "X-Build": {"7"}}), own},
		"orders to the other stream": {republished(header{"Nats-Expected-Stream": {"ORDERS"}, "Nats-Rollup": {"all"}, "Nats-Batch-Id": {"b"}, "X-Build": {"7"}}), own},
		"forged values in a copy":    {republished(header{"nats-sequence": {"1"}, "Status-Priority": {"urgent"}, "Status": {"503"}, "X-Build": {"7"}}), own},
		"a copy at the limit":        {republished(full), full},
		"the id of a copy":           {republished(header{"Nats-Msg-Id": {"7", "8"}}), header{"Nats-Msg-Id": {"c1.engine.7"}}},
		"an empty id in a copy":      {republished(header{"Nats-Msg-Id": {""}, "X-Build": {"7"}}), own},
		"a long id in a copy": {
			republished(header{"Nats-Msg-Id": {strings.Repeat("a", 1_000_000)}}),
			header{"Nats-Msg-Id": {"c1.engine.cdc76e5c9914fb9281a1c7e284d73e67f1809a48a497200e046d39ccc7112cd0"}},
		},
	} {
		got, err := status.NormalizeHeader(c.in, status.Normalized{}, "c1", "engine")
		if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %v and %v, want %v", name, got, err, c.want)
		}
	}
}

func TestCopyOfOwnStatusIsRejected(t *testing.T) {
	for name, c := range map[string]struct {
		streams, subjects []string
		rejected          bool
	}{
		"republished by Statuswire":    {[]string{"STATUS"}, []string{"status.c1.engine"}, true},
		"and then by another stream":   {[]string{"STATUS", "COPY"}, []string{"status.c1.engine", "copy.c1.engine"}, true},
		"a team's stream of that name": {[]string{"STATUS"}, []string{"status.raw.c1.engine"}, false},
	} {
		_, err := status.NormalizeHeader(republished(header{"Nats-Stream": c.streams, "Nats-Subject": c.subjects}), status.Normalized{}, "c1", "engine")
		if errors.Is(err, status.ErrHeaderNotAllowed) != c.rejected || !c.rejected && err != nil {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestHeadersOfTheRouteNeedNoAllocation(t *testing.T) {
	var published []status.HeaderField
	for name, values := range republished(header{"Nats-Msg-Id": {"7"}, "Nats-Expected-Stream": {"ORDERS"}}) {
		published = append(published, status.HeaderField{Name: []byte(name), Value: []byte(values[0])})
	}
	var n status.Normalizer
	allocs := testing.AllocsPerRun(10, func() {
		if _, err := n.Header(published, "c1", "engine"); err != nil {
			t.Fatal(err)
		}
	})
	if allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
}
