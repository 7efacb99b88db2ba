//go:build compat

package compat

import (
	"fmt"
	"strings"
)

// storedResults holds what 0.7 added to runs: a typed result, the errors of earlier attempts, and
// the index that finds the end of a long text.
type storedResults struct{ runs storedRuns }

func populateResults(w worker) storedResults {
	w.do("PUT", "typed", jobStart("w1"))
	w.do("POST", "typed/release", `{"attempt":1,"worker":"w1","error":"busy","retry_in":"1h"}`)
	w.do("PUT", "typed", jobStart("w2"))
	w.do("POST", "typed/end", `{"state":"completed","attempt":2,"result":"1.5","typed_result":{"decimal":"1.5"}}`)
	w.want("typed", map[string]any{".typed_result.decimal": "1.5", ".failed_attempts.0.error": "busy"})

	w.do("PUT", "long", `{"timeout":"1d"}`)
	for i := range 40 {
		w.append("long", "log", fmt.Sprint(i), strings.Repeat(fmt.Sprintf("line %02d ", i), 1500))
	}
	w.do("POST", "long/end", `{"state":"completed"}`)
	return storedResults{storedRuns{"typed": w.get("typed"), "long": w.get("long")}}
}

func (results storedResults) check(w worker) {
	results.runs.check(w.t, w)

	whole := fmt.Sprint(results.runs["long"][".parts.log"])
	tail := w.get("long?tail=true")
	omitted, _ := tail[".omitted.log"].(float64)
	if omitted == 0 || tail[".parts.log"] != whole[int(omitted):] {
		w.t.Errorf("the tail omits %v of %d bytes, and begins with %.40q", omitted, len(whole), tail[".parts.log"])
	}
}
