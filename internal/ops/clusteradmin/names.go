package clusteradmin

// Names returns the names of all known nodes, without contacting them.
func (f *Fleet) Names() []string {
	names := []string{f.peers.Self().Name}
	for _, other := range f.peers.Others() {
		names = append(names, other.Name)
	}
	return names
}
