package snapshot_test

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// write returns a snapshot of the messages.
func write(t testing.TB, state snapshot.State, all ...snapshot.Message) []byte {
	t.Helper()
	var b bytes.Buffer
	w, err := snapshot.NewWriter(&b, state)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range all {
		if err := w.Write(m); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// read returns the messages up to the end or the first error.
func read(data []byte) (state snapshot.State, all []snapshot.Message, err error) {
	r, err := snapshot.NewReader(bytes.NewReader(data))
	if err != nil {
		return state, nil, err
	}
	for {
		m, err := r.Next()
		if errors.Is(err, io.EOF) {
			return r.State, all, nil
		}
		if err != nil {
			return r.State, all, err
		}
		all = append(all, m)
	}
}

func TestWriterReaderRoundTrip(t *testing.T) {
	at := time.Unix(1_700_000_000, 17)
	state := snapshot.State{Messages: 3, Bytes: 100, First: 5, FirstTime: at.UTC(), Last: 1000, LastTime: at.UTC()}
	all := []snapshot.Message{
		{Subject: "status.c1.engine", Sequence: 5, Time: at, Data: []byte("{}")},
		{Subject: "status.c1.tool", Sequence: 7, Time: at, Header: []byte("NATS/1.0\r\nA: b\r\n\r\n"), Data: []byte{}},
		{Subject: "status.c2.engine", Sequence: 9, Time: at, Header: []byte("NATS/1.0\r\nA: b\r\n\r\n"), Data: []byte("x")},
	}
	data := write(t, state, all...)
	gotState, got, err := read(data)
	if err != nil || gotState != state || !reflect.DeepEqual(got, all) {
		t.Errorf("%v\n%+v\n%+v\nwant\n%+v\n%+v", err, gotState, got, state, all)
	}
	for cut := range data {
		if _, _, err := read(data[:cut]); !errors.Is(err, snapshot.ErrCorrupt) {
			t.Fatalf("cut after %d of %d bytes: %v", cut, len(data), err)
		}
	}
}

func FuzzReader(f *testing.F) {
	f.Add(write(f, snapshot.State{Messages: 1, First: 1, Last: 1}, snapshot.Message{Subject: "a", Sequence: 1, Data: []byte("b")}))
	f.Add([]byte("NATSARC1"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, _, err := read(data); err != nil && !errors.Is(err, snapshot.ErrCorrupt) {
			t.Errorf("%v", err)
		}
		// Also compress the input here, because the fuzzer cannot produce valid checksums.
		var compressed bytes.Buffer
		w := s2.NewWriter(&compressed)
		if _, err := w.Write(data); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		if _, _, err := read(compressed.Bytes()); err != nil && !errors.Is(err, snapshot.ErrCorrupt) {
			t.Errorf("%v", err)
		}
	})
}
