package directory

// Result is the effect of an import on one conversation.
type Result int

// Import results.
const (
	Failed    Result = iota // see Outcome.Err
	Created                 // did not exist
	Updated                 // existed with different content
	Unchanged               // existed with the same content
)

// String returns the result as a lower-case word.
func (r Result) String() string {
	switch r {
	case Created:
		return "created"
	case Updated:
		return "updated"
	case Unchanged:
		return "unchanged"
	default:
		return "failed"
	}
}

// Outcome is the result of importing one conversation.
type Outcome struct {
	Result Result
	Err    error // nil unless Result is Failed
}
