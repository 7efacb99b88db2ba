package snapshot

import "time"

// Append returns the state and the messages of a snapshot that goes on with more messages, stored now.
func Append(s State, each func(func(Message) error) error, more ...Message) (State, func(func(Message) error) error) {
	if len(more) == 0 {
		return s, each
	}
	first := s.Last + 1
	s.LastTime = time.Now()
	if s.Messages == 0 {
		s.First = first
		s.FirstTime = s.LastTime
	}
	s.Messages += uint64(len(more))
	s.Last += uint64(len(more))
	return s, func(visit func(Message) error) error {
		if err := each(visit); err != nil {
			return err
		}
		for i, m := range more {
			m.Sequence = first + uint64(i)
			m.Time = s.LastTime
			if err := visit(m); err != nil {
				return err
			}
		}
		return nil
	}
}
