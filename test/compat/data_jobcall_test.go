//go:build compat

package compat

import "maps"

// storedJobCalls holds the runs of the job call, which 0.6 added. Its fields are those of storedJobs.
type storedJobCalls storedJobs

func jobStart(token string) string {
	return `{"job":true,"attempt":"next","timeout":"1d","worker":"` + token + `"}`
}

func populateJobCalls(w worker) storedJobCalls {
	jobs := storedJobCalls{runs: storedRuns{}, unused: []string{"first-", "second-"}}
	for _, p := range jobs.unused {
		w.do("PUT", p+"held", jobStart("w1"))

		w.do("PUT", p+"retry", `{"queued":true}`)
		w.do("PUT", p+"retry", jobStart("w1"))
		w.write(200, p+"retry", 1, `"append":"log","text":"checkpoint"`)
		w.do("PUT", p+"inner", `{"job":true,"attempt":"next","worker":"w1","parent":"`+p+`retry"}`)
		w.do("POST", p+"inner/release", `{"attempt":1,"worker":"w1","with_parent":true}`)
		w.do("POST", p+"retry/release", `{"attempt":1,"worker":"w1","error":"busy","retry_in":"1h","resume":true}`)
		jobs.record(w, p)
	}
	return jobs
}

func (jobs storedJobCalls) record(w worker, prefix string) {
	for _, id := range []string{"held", "retry", "inner"} {
		jobs.runs[prefix+id] = w.get(prefix + id)
	}
}

// checkAndContinue checks all runs, and takes one set further. It returns the new expected state.
func (jobs storedJobCalls) checkAndContinue(w worker) storedJobCalls {
	jobs.runs.check(w.t, w)
	p := jobs.unused[0]

	w.node.call(w.t, 409, w.token, "PUT "+runsPath+p+"held", jobStart("w2"))
	w.do("POST", p+"held/end", `{"state":"completed","attempt":1}`)

	w.node.call(w.t, 409, w.token, "PUT "+runsPath+p+"retry", jobStart("w1")) // it has released the run
	w.do("PUT", p+"retry", jobStart("w2"))
	w.want(p+"retry", map[string]any{".attempt": 2.0, ".retries": 1.0, ".parts.log": "checkpoint", ".error": nil})
	w.do("POST", p+"retry/end", `{"state":"completed","attempt":2}`)
	w.await(p+"inner", "failed")

	continued := storedJobCalls{runs: maps.Clone(jobs.runs), unused: jobs.unused[1:]}
	continued.record(w, p)
	return continued
}
