package options_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/platform/options"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"7d": 168 * time.Hour, "1.5D": 36 * time.Hour, "1w1d 1h30m": 193*time.Hour + 30*time.Minute, "0d": 0, "-5s": -5 * time.Second,
	} {
		if got, err := options.ParseDuration(text); got != want || err != nil {
			t.Errorf("%q is %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "d", "7", "7days", "1d-1h", "-1d", "200000d", "106751d24h"} {
		if got, err := options.ParseDuration(text); err == nil {
			t.Errorf("%q is accepted as %v", text, got)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("1w2d3h")
	f.Add("-1.5h")
	f.Fuzz(func(t *testing.T, text string) {
		got, err := options.ParseDuration(text)
		want, standardErr := time.ParseDuration(text)
		if standardErr == nil && (err != nil || got != want) || standardErr != nil && got < 0 {
			t.Errorf("%q is %v, %v", text, got, err)
		}
	})
}
