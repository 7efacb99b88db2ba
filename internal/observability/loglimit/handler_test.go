package loglimit_test

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/internal/platform/limit"
)

func TestRepeatedLinesAreLimitedAndSummarized(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, h, buf := newLog(loglimit.Options{})
		const seconds = 60
		for range seconds * 1000 {
			log.Warn("request refused", "origin", "https://evil.example")
			time.Sleep(time.Millisecond)
		}
		h.Close()
		written, summaries := buf.lines(`msg="request refused"`), buf.lines("suppressed repeated")
		if n := len(written); n < seconds || n > seconds+10 {
			t.Errorf("%d lines are written", n)
		}
		if n := len(summaries); n < seconds/10-1 || n > seconds/10+1 {
			t.Errorf("%d summaries are written", n)
		}
		reported := 0
		for _, line := range summaries {
			var n int
			_, rest, _ := strings.Cut(line, "count=")
			if _, err := fmt.Sscanf(rest, `%d like="request refused"`, &n); err != nil || !strings.Contains(line, "level=WARN") {
				t.Errorf("%s: %v", line, err)
			}
			reported += n
		}
		if reported+len(written) != seconds*1000 || int(h.Omitted()) != reported {
			t.Errorf("%d written and %d reported as suppressed, of %d; Omitted is %d", len(written), reported, seconds*1000, h.Omitted())
		}
	})
}

func TestSummaryIsLoggedWithoutFurtherLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, _, buf := newLog(loglimit.Options{})
		for range 100 {
			log.Warn("refused")
		}
		time.Sleep(time.Minute)
		if got := buf.lines("suppressed repeated"); len(got) != 1 || !strings.Contains(got[0], "count=90 like=refused") {
			t.Errorf("got %q", got)
		}
	})
}

func TestGroupsAreLimitedIndependently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, _, buf := newLog(loglimit.Options{})
		for range 10_000 {
			log.Warn("refused")
		}
		log.Warn("the disk is full")
		log.Error("refused") // a different level is a different group
		for _, want := range []string{"the disk is full", "level=ERROR"} {
			if got := buf.lines(want); len(got) != 1 {
				t.Errorf("%s: %q", want, got)
			}
		}
	})
}

func TestNetworksAreLimitedIndependently(t *testing.T) {
	for _, tc := range []struct {
		name    string
		logLine func(*slog.Logger, netip.AddrPort)
	}{
		{"address in an attribute", func(l *slog.Logger, from netip.AddrPort) { l.Warn("refused", "remote", from) }},
		{"address without a port in an attribute", func(l *slog.Logger, from netip.AddrPort) { l.Warn("refused", "sender", from.Addr()) }},
		{"address from With", func(l *slog.Logger, from netip.AddrPort) { l.With("remote", from).Warn("refused") }},
		{"address from Context", func(l *slog.Logger, from netip.AddrPort) {
			l.Log(loglimit.Context("refused", from.Addr()), slog.LevelWarn, "refused "+from.String())
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log, h, buf := newLog(loglimit.Options{Network: limit.Network})
				for i := range 10_000 { // addresses of one /64
					tc.logLine(log, netip.MustParseAddrPort(fmt.Sprintf("[2001:db8::%x]:5", i)))
				}
				tc.logLine(log, netip.MustParseAddrPort("192.0.2.7:5"))
				h.Close()
				if got := buf.lines("2001:db8::"); len(got) != 3 {
					t.Errorf("lines from the flooding network: %q", got)
				}
				if got := buf.lines("192.0.2.7"); len(got) != 1 {
					t.Errorf("lines from the other network: %q", got)
				}
			})
		})
	}
}

func TestGroupLimitAppliesAcrossNetworks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, h, buf := newLog(loglimit.Options{Network: limit.Network, MaxNetworks: 100})
		for i := range 100_000 {
			log.Warn("refused", "remote", netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), 5))
		}
		h.Close()
		if got := len(buf.lines("")); got != 11 {
			t.Errorf("%d lines", got)
		}
	})
}

// Messages should be constant, but a variable one must not bypass the limit.
func TestExcessGroupsShareOneLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, h, buf := newLog(loglimit.Options{MaxGroups: 20})
		for i := range 10_000 {
			log.Warn(fmt.Sprint("text ", i))
		}
		h.Close()
		if got := len(buf.lines("msg=\"text")); got != 20+10 {
			t.Errorf("%d lines", got)
		}
		time.Sleep(time.Minute)
		log.Warn("later")
		if len(buf.lines("later")) != 1 {
			t.Error("idle groups were not evicted")
		}
	})
}

func TestAlwaysBypassesRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, _, buf := newLog(loglimit.Options{})
		unlimited := loglimit.Always(log)
		for range 1000 {
			log.Info("member added")
			unlimited.Info("member added", "conversation", "c1")
			unlimited.With("by", "ops").Info("member added")
		}
		if n := len(buf.lines("conversation=c1")); n != 1000 {
			t.Errorf("got %d lines, want 1000", n)
		}
		if n := len(buf.lines("by=ops")); n != 1000 {
			t.Errorf("with an attribute: got %d lines, want 1000", n)
		}
		unlimited.Info("reason", "text", strings.Repeat("x", 1<<20))
		if line := buf.lines("msg=reason")[0]; len(line) > 400 {
			t.Errorf("value was not truncated: %d bytes", len(line))
		}
	})
	t.Run("other loggers are returned unchanged", func(t *testing.T) {
		plain := slog.New(slog.DiscardHandler)
		if loglimit.Always(plain) != plain {
			t.Error("Always returned a different logger")
		}
	})
}

func TestValuesAreTruncatedAndQuoted(t *testing.T) {
	const token = "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.eyJzdWIiOiJhbGljZSJ9.c2lnbmF0dXJl"
	long := strings.Repeat("x", 1<<20)
	for _, tt := range []struct {
		name  string
		value any
		want  string
	}{
		{"short string", "https://app.example", "v=https://app.example"},
		{"long string", long, "v=" + strings.Repeat("x", 256) + "…"},
		{"an error", errors.New("no: " + long), `v="no: ` + strings.Repeat("x", 252) + `…"`},
		{"no error", error(nil), "v=<nil>"},
		{"a group", slog.GroupValue(slog.String("a", long)), "v.a=" + strings.Repeat("x", 256) + "…"},
		{"line injection", "a\nlevel=ERROR msg=forged", `v="a\nlevel=ERROR msg=forged"`},
		{"terminal control codes", "a\x1b[2Jb\u202e", `v="a\x1b[2Jb\u202e"`},
		{"no UTF-8", "a\xff", "v=\"a�\""},
		{"a token", "Bearer " + token, `v="Bearer [credential]"`},
		{"truncated token", long[:250] + token, "v=" + long[:250] + "[crede…"},
		{"a number", 7, "v=7"},
		{"a duration", time.Second, "v=1s"},
		{"an address", netip.MustParseAddrPort("192.0.2.7:5"), "v=192.0.2.7:5"},
		{"something else", struct{ A string }{long}, "v={A:" + strings.Repeat("x", 253) + "…"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			log, _, buf := newLog(loglimit.Options{})
			log.Warn("said", "v", tt.value)
			log.With("v", tt.value).Warn("had")
			log.WithGroup("g").Warn("in a group", "v", tt.value)
			lines := buf.lines("")
			if len(lines) != 3 {
				t.Fatalf("got %q", lines)
			}
			for i, want := range []string{tt.want, tt.want, "g." + tt.want} {
				if !strings.HasSuffix(lines[i], " "+want) {
					t.Errorf("line %d is %.400s\nwant %s", i, lines[i], want)
				}
			}
		})
	}
	t.Run("message and stack", func(t *testing.T) {
		log, _, buf := newLog(loglimit.Options{})
		log.Error(long, "stack", long)
		if n := len(buf.lines("")[0]); n < 4096+512 || n > 4096+512+100 {
			t.Errorf("%d bytes", n)
		}
	})
}

func TestLinesGroupsLibraryOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, h, buf := newLog(loglimit.Options{Network: limit.Network})
		lines := loglimit.Lines(log, slog.LevelWarn)
		for i := range 5000 {
			lines.Printf("http: TLS handshake error from [2001:db8::%x]:%d: EOF", i, i)
			lines.Printf("http: TLS handshake error from 10.0.%d.%d:%d: EOF", i/200, i%200, i)
		}
		lines.Printf("http: panic serving 192.0.2.7:5: boom\n\ngoroutine 7 [running]:\nmain.main()\n")
		lines.Printf("http: Accept error: too many open files; retrying in 5ms")
		h.Close()
		if n := len(buf.lines(`msg="http: TLS`)); n != 10 {
			t.Errorf("%d lines about handshakes", n)
		}
		if n := len(buf.lines("suppressed repeated")); n != 1 {
			t.Errorf("%d sums", n)
		}
		for _, want := range []string{
			`msg="http: panic serving 192.0.2.7:5: boom" stack="goroutine 7 [running]:\nmain.main()"`,
			`msg="http: Accept error: too many open files; retrying in 5ms"`,
		} {
			if len(buf.lines(want)) != 1 {
				t.Errorf("not written: %s\n%s", want, strings.Join(buf.lines("panic"), "\n"))
			}
		}
	})
}

// BenchmarkOmittedLine measures the caller's cost of a suppressed line.
func BenchmarkOmittedLine(b *testing.B) {
	log, h, _ := newLog(loglimit.Options{Network: limit.Network, SummaryInterval: time.Hour})
	defer h.Close()
	from := netip.MustParseAddrPort("192.0.2.7:5")
	b.ReportAllocs()
	for b.Loop() {
		log.Warn("request refused: origin not allowed", "origin", "https://evil.example", "remote", from)
	}
}
