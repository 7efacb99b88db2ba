package text

// Received describes the stored deltas as their publishers have sent them, replaced text included.
type Received struct {
	// Bytes is the sum of their lengths in UTF-8. Half of a surrogate pair counts at least as U+FFFD.
	Bytes int
	// HasUnanswered means that one of them had no reply subject.
	HasUnanswered bool
}

// Received returns what has arrived since the text was last emptied.
func (t *Text) Received() Received {
	return Received{Bytes: t.Length + t.correction, HasUnanswered: t.hasUnanswered}
}

// correction returns what the delta adds to Received.Bytes beyond its Length.
func (d *Delta) correction() int {
	sent := len(d.Text)
	if d.Half != 0 {
		sent += len(replacementCharacter)
	}
	return sent - d.Length()
}
