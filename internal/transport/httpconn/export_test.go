package httpconn

// Tracked returns the number of known connections, idle connections and per-address records.
func (c *Counter) Tracked() (conns, idle, networks int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.conns), c.idle.Len(), len(c.networks)
}
