package checkpoint

// ReadRecords is how many records there are in a message of the stream.
func ReadRecords(data []byte) (int, error) {
	all, err := readRecords(data)
	return len(all), err
}

// Due is how many keys the stream does not have as they are, or has had for too long.
func (s *Store) Due() int { return len(s.dueKeys()) }

// Write is what a keeper does whose stream takes everything.
func (s *Store) Write() (records int) {
	all := s.takeRecords(s.dueKeys())
	s.confirmWritten(all)
	return len(all)
}

// Nodes are stores that hear each other, by their names.
type Nodes map[string]*Store

// Share has each remember what it is to tell the others.
func (n Nodes) EnableBroadcasts() Nodes {
	for _, s := range n {
		s.enableBroadcasts()
	}
	return n
}

// Tell has the others hear what the node has to tell at once.
func (n Nodes) Broadcast(node string) { n.DelayBroadcast(node)() }

// Late is Tell for what is heard when arrive is called.
func (n Nodes) DelayBroadcast(node string) (deliver func()) {
	all := n[node].takeBroadcasts()
	return func() { n.deliver(node, all) }
}

// Write has them hear what it writes to the stream.
func (n Nodes) Write(node string) WrittenRecords {
	all := n[node].takeRecords(n[node].dueKeys())
	n[node].confirmWritten(all)
	n.deliver(node, all)
	return all
}

// Written is what a node has written to the stream in one go.
type WrittenRecords []record

// Restart puts a new store in the place of the node's, which was killed. It reads what each
// node has written last.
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
