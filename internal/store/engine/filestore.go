package engine

// RepairIndexes corrects at once what a deletion may have left wrong in this node's per-subject
// indexes. That also happens periodically; see package filestore.
func (e *Engine) RepairIndexes() {
	e.mu.Lock()
	maintainer := e.maintainer
	e.mu.Unlock()
	if maintainer != nil {
		maintainer.Maintain()
	}
}
