package topic

// Filtered reports whether m is a copy for subscriptions with a filter.
func (m *Message) Filtered() bool { return m.fixedPosition != nil }
