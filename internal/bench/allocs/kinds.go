package allocs

import "fmt"

const (
	runID = "answer-1"
	// batchLength is about what a library gathers from 1,000 answers.
	batchLength = 16
	// maxStatusObjects and maxDeltaBytes are the targets.
	maxStatusObjects = 2
	maxDeltaBytes    = 1500
)

// statusKind is a variant of the published status.
type statusKind struct {
	name      string
	header    string
	payload   func(n int) []byte
	isDelta   bool
	isBatched bool  // as the libraries send their deltas
	target    usage // a zero field has no target
}

var statusKinds = []statusKind{
	{
		name:    "plain status",
		payload: func(int) []byte { return plainStatus("") },
		target:  usage{objects: maxStatusObjects},
	},
	{
		name:    "status with id, priority and traceparent",
		header:  "traceparent: 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00\r\n",
		payload: func(n int) []byte { return plainStatus(fmt.Sprintf(`"id":"status-%d","priority":"high",`, n)) },
		target:  usage{objects: maxStatusObjects},
	},
	{name: "single delta", payload: delta, isDelta: true},
	{name: "batched delta", payload: delta, isDelta: true, isBatched: true, target: usage{bytes: maxDeltaBytes}},
}

func plainStatus(fields string) []byte {
	return fmt.Appendf(nil, `{%s"text":%q,"metadata":{"step":3,"total_steps":12,"tool":"search"}}`, fields, marker)
}

// delta has six tokens.
func delta(int) []byte {
	return fmt.Appendf(nil, `{"category":"engine","text":"%s of the user","run":%q,"append":"answer"}`, marker, runID)
}

// deltaID returns a library's id for the nth status. A writer waits for each reply, so there are at
// least as many writers as statuses in flight.
func deltaID(n, conversations int) string {
	writersPerRun := (inFlight + conversations - 1) / conversations
	return fmt.Sprintf("~sw~%012d~%d", n%(writersPerRun*conversations), n)
}
