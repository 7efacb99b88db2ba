package runs

import "time"

// A run's last record counts. The ones that it has replaced are deleted in the background, and recovery
// finds those that a term has left.

const (
	// replacedWindow lets the deletions of many records share a commit.
	replacedWindow = 100 * time.Millisecond
	// maxReplaced is how many records may wait for their deletion.
	maxReplaced = 10_000
)

// discardRecord deletes a record that has been replaced. If too many wait, so does the caller.
func (s *storage) discardRecord(seq uint64) {
	if seq == 0 {
		return
	}
	if s.replaced.length() < maxReplaced || s.store.RemoveReplaced(s.ctx, seq) != nil {
		s.replaced.add(seq)
	}
}

// removeRecords is the release of storage.replaced. A failure need not end the term, because nothing
// reads these records.
func (s *storage) removeRecords(sequences []uint64, err error) (window time.Duration) {
	if err == nil && s.confirmActive() { // after a restore, the sequences would name other messages
		err = s.store.Remove(s.ctx, sequences...)
	}
	if err != nil {
		s.replaced.add(sequences...)
		return time.Second
	}
	return replacedWindow
}
