package runop

import (
	"crypto/rand"
	"strconv"
	"strings"
)

const (
	deltaIDPrefix = "~sw~"
	// writerLength has 60 random bits, which only have to be unique within a run.
	writerLength = 12
)

// DeltaIDs generates the ids that the libraries give to merged deltas:
//
//	~sw~<writer>~<number>
//
// The writer is random. It numbers its deltas from 1, waits for the reply to each, and never returns to an
// earlier one. The owner of the runs therefore only has to remember each writer's last id. See ADR 0049.
//
// The zero value is ready for use. It is not safe for concurrent use.
type DeltaIDs struct {
	prefix string
	number uint64
}

// Next returns the id of the next delta.
func (w *DeltaIDs) Next() string {
	if w.prefix == "" {
		w.prefix = deltaIDPrefix + rand.Text()[:writerLength] + "~"
	}
	w.number++
	return w.prefix + strconv.FormatUint(w.number, 10)
}

// ParseDeltaID splits a stored message id, which has its conversation and category before the publisher's id.
// writer includes them. The number is 0 unless the id is from a DeltaIDs.
func ParseDeltaID(stored string) (writer string, number uint64) {
	start := strings.LastIndex(stored, "."+deltaIDPrefix)
	end := start + 1 + len(deltaIDPrefix) + writerLength
	if start < 0 || end >= len(stored) || stored[end] != '~' {
		return "", 0
	}
	number, err := strconv.ParseUint(stored[end+1:], 10, 64)
	if err != nil {
		return "", 0
	}
	return stored[:end], number
}
