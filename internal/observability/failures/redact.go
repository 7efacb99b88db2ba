package failures

import (
	"regexp"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/status"
)

var (
	// quoted matches a quoted string, which may have been cut off, with the word before it.
	quoted = regexp.MustCompile(`(?:\w+ )?"(?:[^"\\]|\\.)*"?…?`)
	// quotingValues lists the errors that can quote a value from a payload or a header.
	quotingValues = []*status.Error{
		status.ErrBadHeader, status.ErrBadID, status.ErrBadPriority, status.ErrBadRequest, status.ErrBadTimestamp, status.ErrCategoryMismatch,
	}
	// beforeNames lists the words after which those errors quote a name or an example.
	beforeNames = []string{"field ", "header ", "run ", "says ", "as ", "from ", "to ", "with "}
)

// redact removes what a reason quotes from a payload, or from a webhook receiver's reply, which
// may repeat the URL.
func redact(kind Kind, reason string) string {
	isWebhook := kind.Receiver != ""
	if !isWebhook && !slices.ContainsFunc(quotingValues, func(e *status.Error) bool { return e.ErrCode == kind.Code }) {
		return reason
	}
	return quoted.ReplaceAllStringFunc(reason, func(match string) string {
		word, _, _ := strings.Cut(match, `"`)
		if !isWebhook && slices.Contains(beforeNames, word) {
			return match
		}
		return word + `"…"`
	})
}
