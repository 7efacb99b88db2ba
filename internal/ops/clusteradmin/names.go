package clusteradmin

// Names returns the names of all known nodes, without contacting them.
func (f *Fleet) Names() []string {
	names := []string{f.peers.Self().Name}
	for _, other := range f.peers.Others() {
		names = append(names, other.Name)
	}
	return names
}

// Silent returns the names of the nodes that have not sent a message recently.
func (f *Fleet) Silent() (names []string) {
	for _, other := range f.peers.Others() {
		if other.Silent {
			names = append(names, other.Name)
		}
	}
	return names
}
