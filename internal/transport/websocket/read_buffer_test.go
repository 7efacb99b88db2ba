package websocket_test

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/statuswire/statuswire/internal/transport/websocket"
)

func TestBufferedInputIsReadFirst(t *testing.T) {
	in := bufio.NewReaderSize(strings.NewReader("GET / and the frames behind it"), websocket.ReadBufferSize)
	if _, err := in.Discard(len("GET / and ")); err != nil {
		t.Fatal(err)
	}
	r := websocket.NewReadBuffer(in, strings.NewReader(", and more"))
	if r.Buffered() != len("the frames behind it") {
		t.Errorf("%d bytes are buffered", r.Buffered())
	}
	all, err := io.ReadAll(r)
	if err != nil || string(all) != "the frames behind it, and more" {
		t.Errorf("%q, %v", all, err)
	}
}

func TestOversizedInitialBufferIsDrainedFirst(t *testing.T) {
	early := strings.Repeat("early ", websocket.ReadBufferSize)
	in := bufio.NewReaderSize(strings.NewReader(early), 8*websocket.ReadBufferSize)
	if _, err := in.Peek(len(early)); err != nil {
		t.Fatal(err)
	}
	all, err := io.ReadAll(websocket.NewReadBuffer(in, strings.NewReader("late")))
	if err != nil || string(all) != early+"late" {
		t.Errorf("%d bytes, %v", len(all), err)
	}
}

func TestPeekDoesNotConsume(t *testing.T) {
	text := strings.Repeat("0123456789", 500)
	for name, from := range map[string]io.Reader{
		"at once":      strings.NewReader(text),
		"byte by byte": iotest.OneByteReader(strings.NewReader(text)),
		"in halves":    iotest.HalfReader(strings.NewReader(text)),
		"with EOF":     iotest.DataErrReader(strings.NewReader(text)),
	} {
		r := websocket.NewReadBuffer(nil, from)
		at := 0
		for _, n := range []int{1, 2, 0, 31, 32, 33, 4000, websocket.ReadBufferSize, 17} {
			b, err := r.Peek(n)
			if err != nil || string(b) != text[at:at+n] {
				t.Fatalf("%s: %d bytes at %d: %d, %v", name, n, at, len(b), err)
			}
			take := min(n, 40)
			if got, err := r.Discard(take); got != take || err != nil {
				t.Fatalf("%s: %d of %d discarded, %v", name, got, take, err)
			}
			at += take
		}
		if b, err := r.Peek(websocket.ReadBufferSize + 1); !errors.Is(err, bufio.ErrBufferFull) || string(b) != text[at:at+len(b)] {
			t.Errorf("%s: more than a buffer holds: %v", name, err)
		}
	}
}

// A read timeout loses no data, and the next Peek continues.
func TestPeekResumesAfterTimeout(t *testing.T) {
	for _, first := range []bool{false, true} {
		t.Run(fmt.Sprintf("the HTTP server's buffer %v", first), func(t *testing.T) { testPeekResumesAfterTimeout(t, first) })
	}
}

func testPeekResumesAfterTimeout(t *testing.T, first bool) {
	from := &scriptedReader{steps: []any{os.ErrDeadlineExceeded, "abc", os.ErrDeadlineExceeded, os.ErrDeadlineExceeded, "def", io.EOF}}
	var in *bufio.Reader
	if first {
		in = bufio.NewReaderSize(from, websocket.ReadBufferSize)
	}
	r := websocket.NewReadBuffer(in, from)
	if b, err := r.Peek(5); !errors.Is(err, os.ErrDeadlineExceeded) || len(b) > 0 {
		t.Fatalf("%q, %v", b, err)
	}
	for range 2 {
		if b, err := r.Peek(5); !errors.Is(err, os.ErrDeadlineExceeded) || string(b) != "abc" {
			t.Fatalf("%q, %v", b, err)
		}
	}
	if b, err := r.Peek(5); err != nil || string(b) != "abcde" {
		t.Fatalf("%q, %v", b, err)
	}
	if b, err := r.Peek(7); !errors.Is(err, io.EOF) || string(b) != "abcdef" {
		t.Fatalf("%q, %v", b, err)
	}
}

func TestEmptyReadsReturnErrNoProgress(t *testing.T) {
	if _, err := websocket.NewReadBuffer(nil, &scriptedReader{}).Peek(1); !errors.Is(err, io.ErrNoProgress) {
		t.Error(err)
	}
}

func TestDiscardIsLimitedToBufferedBytes(t *testing.T) {
	r := websocket.NewReadBuffer(nil, strings.NewReader("abc"))
	if n, err := r.Discard(1); n != 0 || err == nil {
		t.Errorf("%d, %v", n, err)
	}
	if _, err := r.Peek(2); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Discard(-1); err == nil {
		t.Error("no error")
	}
	if n, err := r.Discard(2); n != 2 || err != nil {
		t.Errorf("%d, %v", n, err)
	}
	if rest, _ := io.ReadAll(r); string(rest) != "c" {
		t.Errorf("%q", rest)
	}
}

// scriptedReader returns its steps, strings or errors, in order, and then empty reads.
type scriptedReader struct{ steps []any }

func (s *scriptedReader) Read(b []byte) (int, error) {
	if len(s.steps) == 0 {
		return 0, nil
	}
	step := s.steps[0]
	s.steps = s.steps[1:]
	switch step := step.(type) {
	case error:
		return 0, step
	case string:
		n := copy(b, step)
		if n < len(step) {
			s.steps = append([]any{step[n:]}, s.steps...)
		}
		return n, nil
	}
	panic("no such step")
}

// A Reader must return the same data as a bufio.Reader, however the input is split and
// consumed.
func FuzzReaderMatchesBufio(f *testing.F) {
	f.Add([]byte("some bytes"), uint64(1))
	f.Add(bytes.Repeat([]byte("x"), 9000), uint64(2))
	f.Fuzz(func(t *testing.T, text []byte, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var steps, same []any
		for rest := text; len(rest) > 0; {
			n := 1 + rng.IntN(min(len(rest), 1+rng.IntN(5000)))
			steps, same = append(steps, string(rest[:n])), append(same, string(rest[:n]))
			rest = rest[n:]
		}
		from := &scriptedReader{append(steps, io.EOF)}
		var in *bufio.Reader
		if seed%3 > 0 {
			in = bufio.NewReaderSize(from, websocket.ReadBufferSize)
		}
		if seed%3 > 1 {
			_, _ = in.Peek(1)
		}
		r := websocket.NewReadBuffer(in, from)
		want := bufio.NewReaderSize(&scriptedReader{append(same, io.EOF)}, websocket.ReadBufferSize)
		for taken := 0; taken < len(text); {
			n := rng.IntN(1 + min(websocket.ReadBufferSize, rng.IntN(6000)))
			got, err := r.Peek(n)
			expected, wantErr := want.Peek(n)
			if string(got) != string(expected) || (err == nil) != (wantErr == nil) {
				t.Fatalf("peek %d after %d: got %d bytes, %v; want %d, %v", n, taken, len(got), err, len(expected), wantErr)
			}
			if err != nil {
				return
			}
			n = rng.IntN(len(got) + 1)
			if _, err := r.Discard(n); err != nil {
				t.Fatal(err)
			}
			_, _ = want.Discard(n)
			taken += n
			if rng.IntN(4) == 0 && r.Buffered() > 0 {
				b := make([]byte, 1+rng.IntN(r.Buffered()))
				n, err := r.Read(b)
				if err != nil || n != len(b) {
					t.Fatalf("%d of %d, %v", n, len(b), err)
				}
				c := make([]byte, n)
				if _, err := io.ReadFull(want, c); err != nil || !bytes.Equal(b, c) {
					t.Fatalf("got %q, want %q, %v", b, c, err)
				}
				taken += n
			}
		}
	})
}

func BenchmarkPong(b *testing.B) {
	frame := []byte{0x8a, 0x80, 1, 2, 3, 4}
	r := websocket.NewReadBuffer(nil, repeatReader{frame})
	b.ReportAllocs()
	for b.Loop() {
		if _, err := r.Peek(2); err != nil {
			b.Fatal(err)
		}
		if _, err := r.Peek(len(frame)); err != nil {
			b.Fatal(err)
		}
		_, _ = r.Discard(len(frame))
	}
}

// repeatReader returns the same bytes on every read.
type repeatReader struct{ text []byte }

func (l repeatReader) Read(b []byte) (int, error) { return copy(b, l.text), nil }
