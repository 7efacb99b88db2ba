package externalstream

import (
	"testing"

	"github.com/statuswire/statuswire/status"
)

func FuzzRunFieldsOfInvalid(f *testing.F) {
	for _, payload := range []string{`"run"`, `{"run":`, `["run"]`, `{"run":"\u12`, "\ufeff{\"text\":\"\n\xc3\",\"run\":7,\"attempt\":[]}"} {
		f.Add([]byte(payload))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		for _, fields := range []status.RunFields{status.RunFieldsOf(payload), runFieldsOfInvalid(payload)} {
			if fields.Run != "" && !status.ValidRunID(fields.Run) {
				t.Errorf("the run is %q", fields.Run)
			}
		}
		if runOfDelta(payload).isEarlierAttemptOf(status.Run{Attempt: 1}) {
			t.Error("it precedes the first attempt")
		}
	})
}
