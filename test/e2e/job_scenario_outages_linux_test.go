//go:build e2e

package e2e

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/status"
)

// This file has the faults of the job scenario in which the server replies, but writes fail or seem to.

// outageWrites is how many writes of an ending job an outage lasts. A worker must not give its text
// up after a few tries.
const outageWrites = 7

// countWrite counts a worker's request for each job whose status or end it has.
func (d *jobDirector) countWrite(r *http.Request, body []byte) {
	for _, value := range d.jobs.Range {
		j := value.(*directedJob)
		if strings.HasSuffix(r.URL.Path, "/"+j.id+"/end") || bytes.Contains(body, fmt.Appendf(nil, `"run":%q`, j.id)) {
			j.writes.Add(1)
		}
	}
}

// splitEnding separates the jobs that have only their last text and their end before them.
func splitEnding(jobs []*scenarioJob) (ending, others []*scenarioJob) {
	isEnding := func(j *scenarioJob) bool { return j.isPastNoReturn() && !j.raises() && j.mishap != "late-cancel" }
	ending = slices.DeleteFunc(slices.Clone(jobs), func(j *scenarioJob) bool { return !isEnding(j) })
	return ending, slices.DeleteFunc(slices.Clone(jobs), isEnding)
}

// endInOutage lets the jobs' work return, and waits until they have tried to report that for a while.
func (s *jobScenario) endInOutage(jobs []*scenarioJob) {
	for _, j := range jobs {
		j.writes.Store(0)
		j.proceed(j.point, s.number, "")
	}
	s.await(jobs, "has repeated its writes", func(j *scenarioJob) bool { return j.writes.Load() >= outageWrites })
}

// fillDisk makes every write fail, without the warning that the reserve gives. A limit above 0 would
// sometimes cause the deadlock of TestServerRecoversFromDiskThatFillsDuringPurge.
func (s *jobScenario) fillDisk(jobs []*scenarioJob) {
	ending, others := splitEnding(jobs)
	free := s.server.limitFileSize(s.t, 0)
	s.proceed(others, true)
	s.endInOutage(ending)
	s.server.waitForBody(s.t, "/readyz", "is not writable")
	free()
	s.cancel(withMishap(others, "late-cancel"))
	s.proceed(others, false)
}

// loseReplies first loses the replies to all text, and then those to all ends.
func (s *jobScenario) loseReplies(jobs []*scenarioJob) {
	ending, others := splitEnding(jobs)
	unknown := status.ErrUnavailable.Withf("the status may not be stored, because the stream did not reply")
	text := s.proxy.inject(s.t, &requestFault{op: "delta", repeats: true, lostAs: unknown})
	ends := s.proxy.inject(s.t, &requestFault{op: "end", repeats: true})
	s.proceed(others, true)
	s.endInOutage(ending)
	text.lifted.Store(true)
	s.await(ending, "has ended", func(j *scenarioJob) bool { return s.run(j.id).State.Ended() })
	ends.lifted.Store(true)
	s.cancel(withMishap(others, "late-cancel"))
	s.proceed(others, false)
}
