package snapshot

import (
	"slices"
	"time"
)

// Append returns the state and the messages of a snapshot that goes on with more messages, stored now.
func Append(s State, each func(func(Message) error) error, more ...Message) (State, func(func(Message) error) error) {
	now := time.Now()
	more = slices.Clone(more)
	for i := range more {
		more[i].Sequence = s.Last + 1 + uint64(i)
		more[i].Time = now
	}
	return Extend(s, each, more)
}

// Extend is like Append, but the messages keep their times and their sequences, which must increase from s.Last.
func Extend(s State, each func(func(Message) error) error, more []Message) (State, func(func(Message) error) error) {
	if len(more) == 0 {
		return s, each
	}
	if s.Messages == 0 {
		s.First = more[0].Sequence
		s.FirstTime = more[0].Time
	}
	last := more[len(more)-1]
	s.Messages += uint64(len(more))
	s.Last = last.Sequence
	s.LastTime = last.Time
	return s, func(visit func(Message) error) error {
		if err := each(visit); err != nil {
			return err
		}
		for _, m := range more {
			if err := visit(m); err != nil {
				return err
			}
		}
		return nil
	}
}
