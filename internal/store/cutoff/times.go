package cutoff

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// These optional times follow a cutoff in its stored form.
const (
	fieldDeletedUntil = 3 + iota
	fieldDeletedAt
	fieldBackup
)

// DeletedUntil returns the time up to which the id of a stored cutoff belonged to other conversations. That is
// later than Cutoff.Time if a restore has undone a deletion.
func DeletedUntil(text string) time.Time {
	until := Parse(text).Time
	if later, found := timeField(text, fieldDeletedUntil); found && later.After(until) {
		return later
	}
	return until
}

// CoversWork reports whether work that began at a time belongs to a deleted conversation with the id of a stored
// cutoff. After a restore has undone a deletion, that is also the work since its backup.
func CoversWork(text string, began time.Time) bool {
	if text == "" {
		return false
	}
	backup, isUndone := timeField(text, fieldBackup)
	return began.Before(deletedAt(text)) || (isUndone && began.After(backup) && began.Before(DeletedUntil(text)))
}

// Undone returns a stored cutoff that covers the same messages, for a conversation that returns from a backup.
func Undone(text string, backup, deletedUntil time.Time) string {
	return withTimes(Parse(text), deletedUntil, deletedAt(text), backup)
}

// Extending returns the stored form of a cutoff that replaces another without a further deletion.
func (c Cutoff) Extending(text string) string { return withTimes(c, c.Time, deletedAt(text)) }

// deletedAt returns when the last deletion ended, or the zero time.
func deletedAt(text string) time.Time {
	if at, found := timeField(text, fieldDeletedAt); found {
		return at
	}
	return Parse(text).Time
}

func timeField(text string, index int) (_ time.Time, found bool) {
	fields := strings.Fields(text)
	if len(fields) <= index {
		return time.Time{}, false
	}
	nanos, err := strconv.ParseInt(fields[index], 10, 64)
	return time.Unix(0, nanos), err == nil
}

func withTimes(c Cutoff, times ...time.Time) string {
	text := c.String()
	for _, t := range times {
		var nanos int64
		if !t.IsZero() {
			nanos = t.UnixNano()
		}
		text = fmt.Sprintf("%s %d", text, nanos)
	}
	return text
}
