package bench

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"
)

// TokensOptions configure RunTokens. An empty Before, Centrifugo or NPM omits its rows.
type TokensOptions struct {
	Statuswire, Before, Centrifugo string        // paths of the binaries
	NPM                            string        // path of the built module @statuswire/client/server
	Runs                           int           // concurrent runs, each with its own conversation and socket
	Rate                           int           // tokens per second of each run
	Duration                       time.Duration // length of each measurement
	Rounds                         int
	Log                            io.Writer // receives progress and the server logs; may be nil
}

// Validate reports the first option that is missing or out of range.
func (o TokensOptions) Validate() error {
	return cmp.Or(
		requireStatuswire(o.Statuswire != ""),
		checkRange(o.Runs, "runs", 1, 10_000),
		checkRange(o.Rate, "tokens per second", 1, 10_000),
		checkDuration("duration", o.Duration, time.Millisecond),
		checkRounds(o.Rounds))
}

// The ways in which tokens are sent.
const (
	viaBatchAPI      = "HTTP batch API"
	viaMergedBatches = "merged, HTTP batch API"
	viaNATS          = "NATS, pipelined"
	viaBufferedPart  = "Go BufferedPart"
	viaNPM           = "npm part"
)

// TokensReport is the result of RunTokens.
type TokensReport struct {
	opts TokensOptions
	rows []tokensRow
}

type tokensRow struct {
	server, via string
	rounds      []tokensRound
}

type tokensRound struct {
	cpuMicros  float64 // the server's CPU time per token
	rate       float64 // tokens delivered per second
	perMessage float64 // tokens per delivered message
	others     float64 // share of the machine that other processes and the hypervisor took
}

// Print writes two Markdown tables: the cost of each way to send tokens, and the ratios between
// the servers.
func (r TokensReport) Print(w io.Writer) error {
	o := r.opts
	cpu := func(m tokensRound) float64 { return m.cpuMicros }
	fmt.Fprintf(w, "%d runs at %d tokens/s, %d tokens/s offered (%d rounds of %v); all text arrived once and in order\n\n", o.Runs, o.Rate, o.Runs*o.Rate, o.Rounds, o.Duration)
	t := newTable(w, "server | worker | merges | tokens per message | tokens/s delivered | server CPU µs per token | others")
	for _, row := range r.rows {
		merges := "no"
		if row.via == viaBufferedPart || row.via == viaNPM {
			merges = "yes"
		}
		t.row("%s | %s | %s | %.1f | %.0f | %s | %.0f %%", row.server, row.via, merges,
			medianOf(row.rounds, func(m tokensRound) float64 { return m.perMessage }),
			medianOf(row.rounds, func(m tokensRound) float64 { return m.rate }),
			spreadOf(row.rounds, cpu).format(1),
			medianOf(row.rounds, func(m tokensRound) float64 { return 100 * m.others }))
	}
	nothingToCompare := o.Before == "" && o.Centrifugo == ""
	if err := t.Flush(); err != nil || nothingToCompare {
		return err
	}
	fmt.Fprintln(w)
	t = newTable(w, "CPU per token | ratio")
	compare := func(label string, rounds, base []tokensRound) {
		if rounds != nil && base != nil {
			t.row("%s | %s", label, ratiosOf(rounds, base, cpu).format(2))
		}
	}
	for _, server := range []string{Statuswire, Before} {
		compare(server+" ÷ centrifugo; neither merges", r.roundsOf(server, viaNATS), r.roundsOf(Centrifugo, viaBatchAPI))
	}
	for _, via := range []string{viaNATS, viaBufferedPart} {
		compare("statuswire ÷ before; "+via, r.roundsOf(Statuswire, via), r.roundsOf(Before, via))
	}
	return t.Flush()
}

// roundsOf returns nil if the row was not measured.
func (r TokensReport) roundsOf(server, via string) []tokensRound {
	if i := slices.IndexFunc(r.rows, func(row tokensRow) bool { return row.server == server && row.via == via }); i >= 0 {
		return r.rows[i].rounds
	}
	return nil
}
