package clientconn

// Deps returns the hub's dependencies.
func (h *Hub) Deps() Deps { return h.deps }
