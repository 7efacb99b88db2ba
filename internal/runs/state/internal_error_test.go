package state_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestInternalErrorStaysWithItsAttemptAndAwayFromUsers(t *testing.T) {
	t.Parallel()
	const (
		next    = `"op":"start","attempt":"next"`
		fail    = `"op":"end","state":"failed"`
		release = `"op":"release"`
		both    = `,"error":"shown","internal_error":"secret"`
		timeOut = "time out"
	)
	var many []string
	for n := 1; n <= 7; n++ {
		internal := ""
		if n != 4 {
			internal = fmt.Sprintf(`,"internal_error":"secret%d"`, n)
		}
		many = append(many, next, fmt.Sprintf(`%s,"attempt":%d,"error":%[2]d%s`, fail, n, internal))
	}
	for name, c := range map[string]struct {
		requests []string
		want     string // as a service gets them: the errors of the failed attempts, and the run's
	}{
		"an end":                 {[]string{next, fail + both, fail + both}, `"secret"/"shown"`},
		"no text for users":      {[]string{next, fail + `,"internal_error":"secret"`}, `"secret"/"An error occurred."`},
		"a retry":                {[]string{next, release + both, next}, `"secret"/"shown" /`},
		"a timeout in the queue": {[]string{next, release + both, timeOut}, `"secret"/"shown"`},
		"another end":            {[]string{next, release + both, fail + `,"error":"other"`}, `"other"/`},
		"an end with the error that the service has read": {
			[]string{next, release + both, fail + `,"error":"secret"`},
			`"secret"/"shown"`,
		},
		"only the last five": {many, `"secret2"/2 "secret3"/3 4/ "secret5"/5 "secret6"/6 "secret7"/7`},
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
		stored, err := json.Marshal(m.records["r"])
		testkit.Must(t, err)
		rec, _ := state.Decode(stored)
		run := rec.View(state.RoleService, "", state.Family{})
		var got []string
		for _, f := range append(run.FailedAttempts, status.FailedAttempt{Error: run.Error, UserError: run.UserError}) {
			got = append(got, string(f.Error)+"/"+string(f.UserError))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: a service gets %s, want %s", name, got, c.want)
		}
		// Release 0.9 shows users the record's own fields of a status.Run.
		public, err := json.Marshal([]any{rec.View(state.RoleUser, "ann", state.Family{}), rec.Run, rec.Pending})
		testkit.Must(t, err)
		if strings.Contains(string(public), "secret") {
			t.Errorf("%s: users get %s", name, public)
		}
	}
}
