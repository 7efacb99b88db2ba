package engine

// RepairIndexes corrects at once what a deletion may have left wrong in this node's per-subject
// indexes. That also happens periodically; see package filestore.
func RepairIndexes(e *Engine) {
	e.mu.Lock()
	indexes := e.indexes
	e.mu.Unlock()
	if indexes != nil {
		indexes.Repair()
	}
}
