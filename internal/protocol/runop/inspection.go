package runop

// Inspection holds what only an operator may add to a list request. The admin service sends its
// fields beside those of the status.RunRequest.
type Inspection struct {
	// Search is part of a run's id, title or conversation, in any letter case.
	Search string `json:"q,omitempty"`
	// Silent selects the runs whose worker has sent nothing for over half of their timeout.
	Silent bool `json:"silent,omitempty"`
	// EndedWithin is a duration. It selects the runs that ended at most that long ago.
	EndedWithin string `json:"ended_within,omitempty"`
	// Nested omits a step if the request also selects its parent.
	Nested bool `json:"nested,omitempty"`
	// OldestFirst lists a parent's steps in the order of their creation.
	OldestFirst bool `json:"oldest_first,omitempty"`
	// Counts replaces the list with the numbers of runs in all conversations.
	Counts bool `json:"counts,omitempty"`
}
