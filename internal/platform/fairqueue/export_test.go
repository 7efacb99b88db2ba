package fairqueue

// Known is how many users there is anything of.
func (t *Turns[K]) Known() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.users)
}
