package textbuffer_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/worker/textbuffer"
)

var errRejected = errors.New("rejected")

// recorder is a buffer of 8 bytes with an interval of 40 ms. Sending takes 10 ms, and fails for
// the part "bad".
type recorder struct {
	*textbuffer.Buffer
	t     *testing.T
	began time.Time
	sends []string
	text  string
}

func withRecorder(t *testing.T, test func(*testing.T, *recorder)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &recorder{t: t, began: time.Now()}
		r.Buffer = textbuffer.New(r.send, textbuffer.Every(40*time.Millisecond), 8)
		test(t, r)
	})
}

func (r *recorder) send(part string, text []byte) error {
	r.sends = append(r.sends, fmt.Sprintf("%v %s=%s", time.Since(r.began), part, text))
	r.text += string(text)
	time.Sleep(10 * time.Millisecond)
	if part == "bad" {
		return errRejected
	}
	return nil
}

func (r *recorder) write(part, text string) {
	r.t.Helper()
	if n, err := r.Write(r.t.Context(), part, []byte(text)); n != len(text) || err != nil {
		r.t.Errorf("wrote %d bytes of %q: %v", n, text, err)
	}
}

func (r *recorder) closeWith(wantErr error, wantSends ...string) {
	r.t.Helper()
	if err := r.Close(r.t.Context()); !errors.Is(err, wantErr) || !slices.Equal(r.sends, wantSends) {
		r.t.Errorf("sent %q with error %v, want %q with %v", r.sends, err, wantSends, wantErr)
	}
}

func TestFirstTextIsSentAtOnceAndLaterTextIsMerged(t *testing.T) {
	withRecorder(t, func(t *testing.T, r *recorder) {
		for i, part := range []string{"a", "a", "b", "a", "a"} {
			r.write(part, fmt.Sprint(i))
			time.Sleep(11 * time.Millisecond)
		}
		time.Sleep(145 * time.Millisecond)
		r.write("a", "5")
		time.Sleep(time.Second)
		r.closeWith(nil, "0s a=0", "40ms a=13", "50ms b=2", "80ms a=4", "200ms a=5")
	})
}

func TestWindowsEndAtMultiplesOfInterval(t *testing.T) {
	withRecorder(t, func(t *testing.T, r *recorder) {
		for _, text := range []string{"1", "2", "3"} {
			time.Sleep(17 * time.Millisecond)
			r.write("a", text)
		}
		time.Sleep(time.Second)
		r.closeWith(nil, "17ms a=1", "40ms a=2", "80ms a=3")
	})
}

func TestFlushSkipsIntervalAndIgnoresLaterText(t *testing.T) {
	withRecorder(t, func(t *testing.T, r *recorder) {
		time.AfterFunc(15*time.Millisecond, func() { r.write("a", "later") })
		for _, text := range []string{"1", "", "2"} {
			r.write("a", text)
			testkit.Must(t, r.Flush(t.Context()))
		}
		r.closeWith(nil, "0s a=1", "10ms a=2", "20ms a=later")
	})
}

func TestFullBufferBlocksWrite(t *testing.T) {
	withRecorder(t, func(t *testing.T, r *recorder) {
		r.write("a", "0123456789abcdefg")
		if got := time.Since(r.began); got != 20*time.Millisecond {
			t.Errorf("Write returned after %v, want two sends", got)
		}
		r.closeWith(nil, "0s a=01234567", "10ms a=89abcdef", "20ms a=g")
	})
}

func TestCloseWaitsForBlockedWrite(t *testing.T) {
	withRecorder(t, func(t *testing.T, r *recorder) {
		go r.write("a", "0123456789")
		synctest.Wait()
		r.closeWith(nil, "0s a=01234567", "10ms a=89")
		if _, err := r.Write(t.Context(), "a", []byte("x")); !errors.Is(err, textbuffer.ErrClosed) {
			t.Errorf("Write after Close: %v", err)
		}
	})
}

func TestBlockedWritesDoNotInterleave(t *testing.T) {
	withRecorder(t, func(t *testing.T, r *recorder) {
		const line = "0123456789\n"
		var writers sync.WaitGroup
		for range 20 {
			writers.Go(func() { r.write("a", line) })
		}
		writers.Wait()
		if err := r.Close(t.Context()); err != nil || r.text != strings.Repeat(line, 20) {
			t.Errorf("sent %q: %v", r.text, err)
		}
	})
}

func TestNothingIsSentAfterFailedSend(t *testing.T) {
	withRecorder(t, func(t *testing.T, r *recorder) {
		r.write("bad", "x")
		if _, err := r.Write(t.Context(), "a", []byte("0123456789")); !errors.Is(err, errRejected) {
			t.Errorf("blocked Write: %v", err)
		}
		r.closeWith(errRejected, "0s bad=x")
	})
}

func TestInterruptedWriteLeavesNoGap(t *testing.T) {
	withRecorder(t, func(t *testing.T, r *recorder) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if n, err := r.Write(ctx, "a", []byte("0123456789")); n != 8 || err == nil {
			t.Errorf("the interrupted Write took %d bytes: %v", n, err)
		}
		if n, err := r.Write(t.Context(), "a", []byte("x")); n != 0 || err == nil {
			t.Errorf("the next Write took %d bytes: %v", n, err)
		}
		r.closeWith(context.DeadlineExceeded, "0s a=01234567")
	})
}
