package fairqueue

// Known is how many users there is anything of.
func (t *Queue[K]) NumUsers() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.users)
}
