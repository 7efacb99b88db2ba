package bench

import (
	"cmp"
	"fmt"
	"io"
	"runtime"
	"time"
)

// CapacityOptions configure RunCapacity.
type CapacityOptions struct {
	Statuswire string        // path of the binary
	NPM        string        // path of the built module @statuswire/client/server; "" omits its rows
	Nodes      []int         // the cluster sizes
	Rate       int           // tokens per second of each answer
	P99        time.Duration // the limit for the time from a token to its viewer
	First, Max int           // answers in the first trial, and in the largest
	Duration   time.Duration // measurement time of each trial
	Budget     time.Duration // each search begins no trial after this time
	Log        io.Writer     // receives progress and the server logs; may be nil

	Centrifugo, Redis string        // paths of the binaries; "" omits their rows
	Full              int           // conversations that are filled with 10,000 statuses first
	Confirm           time.Duration // measurement time of the trial that confirms a search; 0 omits it
	Before            string        // path of an older binary to compare with; "" omits its row
	LiveText          bool          // adds a row whose viewers ask for text=live
	Only              string        // if set, only the rows whose "<server> <worker>" contains it
}

// Validate reports the first option that is missing or out of range.
func (o CapacityOptions) Validate() error {
	for _, n := range o.Nodes {
		if err := require(n == 1 || n == 3 || n == 5, "%d nodes: use 1, 3 or 5", n); err != nil {
			return err
		}
	}
	return cmp.Or(
		requireStatuswire(o.Statuswire != ""),
		require(len(o.Nodes) > 0, "no cluster size selected"),
		checkRange(o.Rate, "tokens per second", 1, 10_000),
		checkRange(o.Max, "answers at most", 1, 16_000),
		checkRange(o.First, "answers at first", 1, o.Max),
		checkRange(o.Full, "full conversations", 0, 16_000),
		checkDuration("confirm", o.Confirm, 0),
		checkDuration("p99", o.P99, time.Millisecond),
		checkDuration("duration", o.Duration, 100*time.Millisecond),
		checkDuration("budget", o.Budget, time.Millisecond))
}

// CapacityReport is the result of RunCapacity.
type CapacityReport struct {
	opts CapacityOptions
	rows []capacityRow
}

// capacityRow is one search.
type capacityRow struct {
	server string
	nodes  int
	via    string
	// The largest trial that met the limit, and the smallest that did not. Zero if there was none.
	carried, missed capacityTrial
	confirmed       capacityTrial // the first long trial that met the limit
}

type capacityTrial struct {
	answers    int
	p50, p99   time.Duration
	perMessage float64 // tokens per delivered message
	memory     int     // see largestMemory; at the end of the trial
	// Average cores used by all servers, by this process, and by the npm worker.
	servers, own, npm float64
	others            float64 // share of the machine that other processes and the hypervisor took
}

// search doubles or halves the answers until it has a trial on each side of the limit, and then
// bisects until they differ by at most a tenth.
func (r *capacityRow) search(o CapacityOptions, try func(answers int) (capacityTrial, error)) error {
	start := time.Now()
	for answers := o.First; ; {
		trial, err := try(answers)
		if err != nil {
			return fmt.Errorf("%d answers: %w", answers, err)
		}
		if trial.p99 <= o.P99 {
			r.carried = trial
		} else {
			r.missed = trial
		}
		low := r.carried.answers
		high := r.missed.answers
		answers = (low + high) / 2
		if high == 0 {
			answers = min(2*low, o.Max)
		}
		converged := high != 0 && high-low <= low/10
		if answers == low || converged || time.Since(start) >= o.Budget {
			return nil
		}
	}
}

// confirm repeats the carried load in a long trial, with a sixth fewer answers after each failure.
func (r *capacityRow) confirm(o CapacityOptions, try func(answers int) (capacityTrial, error)) error {
	for answers := r.carried.answers; answers > 0 && o.Confirm > 0; answers = answers * 5 / 6 {
		trial, err := try(answers)
		if err != nil {
			return fmt.Errorf("confirm %d answers: %w", answers, err)
		}
		if trial.p99 <= o.P99 {
			r.confirmed = trial
			break
		}
	}
	return nil
}

// saturatedShare is the share of the cores from which a process or the machine counts as full.
const saturatedShare = 0.85

// saturated names what had no CPU time left.
func (t capacityTrial) saturated(cores int) string {
	switch used := t.servers + t.own + t.npm; {
	case t.npm >= saturatedShare:
		return "the npm worker's core"
	case used/float64(cores)+t.others >= saturatedShare:
		return fmt.Sprintf("the machine; the generator has %.0f %% of it", 100*(t.own+t.npm)/float64(cores))
	}
	return "no CPU"
}

// Print writes a Markdown table with each search's long trial, and the two short ones that lie closest
// to the limit.
func (r CapacityReport) Print(w io.Writer) error {
	if len(r.rows) == 0 {
		return nil
	}
	o := r.opts
	fmt.Fprintf(w, "answers of %d tokens/s with one viewer each, at a p99 of %v (%d full conversations, trials of %v, confirmed for %v, %d cores); all text arrived once and in order\n\n", o.Rate, o.P99, o.Full, o.Duration, o.Confirm, runtime.NumCPU())
	t := newTable(w, "server | nodes | worker | result | answers | p50 ms | p99 ms | tokens per message | MiB | server cores | generator cores | of which npm | others | saturated")
	for _, row := range r.rows {
		for i, trial := range []capacityTrial{row.confirmed, row.carried, row.missed} {
			if trial.answers > 0 {
				t.row("%s | %d | %s | %s | %d | %.0f | %.0f | %.1f | %d | %.2f | %.2f | %.2f | %.0f %% | %s", row.server, row.nodes, row.via, []string{"confirmed", "carried", "too slow"}[i], trial.answers,
					millis(trial.p50), millis(trial.p99), trial.perMessage, trial.memory>>20, trial.servers, trial.own+trial.npm, trial.npm, 100*trial.others, trial.saturated(runtime.NumCPU()))
			}
		}
	}
	return t.Flush()
}
