package checkpoint

// ReadRecords returns the number of valid records in a stream message.
func ReadRecords(data []byte) (int, error) {
	all, err := readRecords(data)
	return len(all), err
}

// Due returns the number of keys that need to be written.
func (s *Store) Due() int { return len(s.dueKeys()) }

// Write simulates a successful write of all due keys.
func (s *Store) Write() (records int) {
	all := s.takeRecords(s.dueKeys())
	s.confirmWritten(all)
	return len(all)
}

// Nodes is a simulated cluster of stores, by node name.
type Nodes map[string]*Store

// EnableBroadcasts puts every store in cluster mode.
func (n Nodes) EnableBroadcasts() Nodes {
	for _, s := range n {
		s.enableBroadcasts()
	}
	return n
}

// Broadcast delivers the node's pending broadcasts to the other nodes.
func (n Nodes) Broadcast(node string) { n.DelayBroadcast(node)() }

// DelayBroadcast is like Broadcast, but delivers only when the returned function is called.
func (n Nodes) DelayBroadcast(node string) (deliver func()) {
	all := n[node].takeBroadcasts()
	return func() { n.deliver(node, all) }
}

// Write simulates the node's write to the stream and delivers the records to the other nodes.
func (n Nodes) Write(node string) WrittenRecords {
	all := n[node].takeRecords(n[node].dueKeys())
	n[node].confirmWritten(all)
	n.deliver(node, all)
	return all
}

// WrittenRecords holds the records of one write to the stream.
type WrittenRecords []record

// Restart simulates a crash by replacing the node's store with s, which loads the last write of
// each node.
func (n Nodes) Restart(node string, s *Store, stream map[string]WrittenRecords) {
	n[node] = s
	s.enableBroadcasts()
	s.restore(stream[node])
	for name, all := range stream {
		for _, r := range all {
			if name != node {
				s.applyRemote(name, r)
			}
		}
	}
}

func (n Nodes) deliver(node string, all []record) {
	for _, r := range all {
		line, err := appendRecord(nil, r)
		if err != nil {
			panic(err)
		}
		for name, s := range n {
			if name == node {
				continue
			}
			decoded, err := readRecords(line)
			if err != nil {
				panic(err)
			}
			for _, r := range decoded {
				s.applyRemote(node, r)
			}
		}
	}
}

// Heartbeat delivers the node's heartbeat to the other nodes.
func (n Nodes) Heartbeat(node string) {
	for name, s := range n {
		if name != node {
			s.noteHeartbeat(node)
		}
	}
}
