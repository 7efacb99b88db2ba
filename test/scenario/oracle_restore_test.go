//go:build scenario

package scenario

// restore is the restore of a backup. Its methods accept nil, for a record without one.
type restore struct {
	backupBegan, backupEnded moment
	began, ended             moment
}

// hasUndone reports whether s is certainly gone for a page that was opened at the given time.
func (r *restore) hasUndone(s *published, opened moment) bool {
	return r.mayHaveUndone(s, opened) && s.sent > r.backupEnded
}

// mayHaveUndone is like hasUndone, but includes the statuses that were on their way during the backup.
func (r *restore) mayHaveUndone(s *published, opened moment) bool {
	return r != nil && opened >= r.ended && s.stored > r.backupBegan && s.sent < r.began
}
