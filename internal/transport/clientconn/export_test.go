package clientconn

// Deps are the parts that the browsers of the hub work with.
func (h *Hub) Deps() Deps { return h.deps }
