package state_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestRetryKeepsItsCause(t *testing.T) {
	t.Parallel()
	const next = `"op":"start","attempt":"next"`
	const timeOut = "time out"
	job := func(worker string) string { return next + `,"job":true,"worker":"` + worker + `"` }
	var many []string
	for n := 1; n <= 7; n++ {
		many = append(many, next, fmt.Sprintf(`"op":"end","state":"failed","attempt":%d,"error":%[1]d`, n))
	}
	for name, c := range map[string]struct {
		requests []string
		want     string
	}{
		"a wait is not counted, nor a repeated start": {
			[]string{job("a"), `"op":"release"`, job("b"), `"op":"release","attempt":2,"error":"x"`, job("c"), job("c")},
			`1 failed "x"`,
		},
		"a release of the same attempt": {[]string{next, `"op":"release","error":"x"`, `"op":"start"`}, `1 failed "x"`},
		"a failure without an error":    {[]string{next, `"op":"end","state":"failed"`, next}, "1 failed "},
		"a silent worker":               {[]string{job("a"), timeOut, job("b")}, "1 timed_out "},
		"a worker that returns":         {[]string{job("a"), timeOut, job("a")}, ""},
		"a late first worker":           {[]string{`"op":"start","queued":true`, timeOut, job("a")}, ""},
		"a late retry":                  {[]string{job("a"), `"op":"release","error":"x"`, timeOut, job("b")}, `1 failed "x"`},
		"only the last five":            {many, "2 failed 2, 3 failed 3, 4 failed 4, 5 failed 5, 6 failed 6"},
	} {
		m := newMachine(t)
		for _, fields := range c.requests {
			if fields == timeOut {
				m.TimeOut("r")
				continue
			}
			_, err := m.Do("", []byte(`{"run":"r",`+fields+`}`))
			testkit.Must(t, err)
		}
		var failures []string
		for _, f := range m.records["r"].FailedAttempts {
			failures = append(failures, fmt.Sprintf("%d %s %s", f.Number, f.State, string(f.Error)))
		}
		if got := strings.Join(failures, ", "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
