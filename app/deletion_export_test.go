package app

import "github.com/statuswire/statuswire/internal/auth/directory"

// OnCutoff adds a listener for the changes of deleted conversations that have a cutoff. The listeners
// of later changes wait for it.
func (a *App) OnCutoff(f func()) {
	a.directoryBucket.OnChange(func(c directory.Change) {
		if sequence, _ := a.lastDeletion(c.Conversation); sequence > 0 {
			f()
		}
	})
}
