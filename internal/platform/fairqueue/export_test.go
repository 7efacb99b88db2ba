package fairqueue

// NumUsers returns the number of users with any state in the queue.
func (t *Queue[K]) NumUsers() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.users)
}
