package checkpoint

// ReadRecords is how many records there are in a message of the stream.
func ReadRecords(data []byte) (int, error) {
	all, err := readRecords(data)
	return len(all), err
}

// Due is how many keys the stream does not have as they are, or has had for too long.
func (s *Store) Due() int { return len(s.due()) }

// Write is what a keeper does whose stream takes everything.
func (s *Store) Write() (records int) {
	all := s.records(s.due())
	s.wrote(all)
	return len(all)
}

// Nodes are stores that hear each other, by their names.
type Nodes map[string]*Store

// Share has each remember what it is to tell the others.
func (n Nodes) Share() Nodes {
	for _, s := range n {
		s.share()
	}
	return n
}

// Tell has the others hear what the node has to tell at once.
func (n Nodes) Tell(node string) { n.Late(node)() }

// Late is Tell for what is heard when arrive is called.
func (n Nodes) Late(node string) (arrive func()) {
	all := n[node].told()
	return func() { n.hear(node, all) }
}

// Write has them hear what it writes to the stream.
func (n Nodes) Write(node string) Written {
	all := n[node].records(n[node].due())
	n[node].wrote(all)
	n.hear(node, all)
	return all
}

// Written is what a node has written to the stream in one go.
type Written []record

// Restart puts a new store in the place of the node's, which was killed. It reads what each
// node has written last.
func (n Nodes) Restart(node string, s *Store, stream map[string]Written) {
	n[node] = s
	s.share()
	s.restore(stream[node])
	for name, all := range stream {
		for _, r := range all {
			if name != node {
				s.hear(name, r)
			}
		}
	}
}

func (n Nodes) hear(node string, all []record) {
	for _, r := range all {
		line, err := appendRecord(nil, r)
		if err != nil {
			panic(err)
		}
		for name, s := range n {
			if name == node {
				continue
			}
			heard, err := readRecords(line)
			if err != nil {
				panic(err)
			}
			for _, r := range heard {
				s.hear(node, r)
			}
		}
	}
}
