package status

// ErrCannotList is returned for the latest feed when an external directory is not set up to
// list a user's conversations.
var ErrCannotList = &Error{501, 20230, "the directory cannot list the conversations of a user"}

// LatestSubject returns the subject on which a client gets the last status of each of the
// user's conversations: latest.<user token>.
func LatestSubject(u UserID) string { return "latest." + u.Token() }
