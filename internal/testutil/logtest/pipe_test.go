package logtest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestPipeHasEveryLineThatWasWritten(t *testing.T) {
	t.Parallel()
	p, err := logtest.NewPipe()
	testkit.Must(t, err)
	var want strings.Builder
	for i := range 200 {
		line := fmt.Sprintln("line", i)
		want.WriteString(line)
		_, err := p.File.WriteString(line)
		testkit.Must(t, err)
		if i == 199 {
			testkit.Must(t, p.Close())
		}
		if got := p.String(); got != want.String() {
			t.Fatalf("after line %d, the output ends with %q", i, got[max(len(got)-20, 0):])
		}
	}
}
