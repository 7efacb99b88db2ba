package clienterr

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
)

// withLimits adds the code and the message of each limit to the table of codes.
func withLimits(table []CodeInfo) []CodeInfo {
	retry := map[limit.Kind]Retry{limit.Concurrent: RetryRelease, limit.PerSecond: RetryBackoff, limit.PerMinute: RetryDelay}
	placeholder := regexp.MustCompile(`\\\$[a-z]+`) // after QuoteMeta
	for _, s := range limit.Settings() {
		start, _, _ := strings.Cut(strings.ReplaceAll(s.Message, ",", ":"), ":")
		pattern := placeholder.ReplaceAllLiteralString(regexp.QuoteMeta(start), `\d+`)
		if i := slices.IndexFunc(table, func(info CodeInfo) bool { return info.Code == Code(s.Code) }); i >= 0 {
			table[i] = newCodeInfo(table[i].Code, table[i].Retry, table[i].start+"|"+pattern)
		} else {
			table = append(table, newCodeInfo(Code(s.Code), retry[s.Kind], pattern))
		}
	}
	return table
}

// ReasonLimited returns the message that says which limit was hit and what to do.
func ReasonLimited(v limit.Result) string {
	switch {
	case v.Name == limit.Categories && v.Wanted > 1:
		return fmt.Sprintf(reasonWildcard, v.Wanted, v.Used, v.Limit)
	case v.Name == limit.CategoriesPerConversation && v.Wanted > 1:
		return fmt.Sprintf(reasonWildcard+" (limit per conversation)", v.Wanted, v.Used, v.Limit)
	case v.Name == limit.Subscriptions && v.Copies:
		return fmt.Sprintf(reasonDuplicates, v.Limit)
	}
	return os.Expand(limit.Lookup(v.Name).Message, func(name string) string {
		switch name {
		case "limit":
			return strconv.Itoa(v.Limit)
		case "used":
			return strconv.Itoa(v.Used)
		case "wait":
			return strconv.Itoa(v.RetryAfterSeconds())
		}
		return "$" + name
	})
}

// ByLimit returns the refusal for an exceeded limit.
func ByLimit(v limit.Result) Refusal {
	return Refusal{Metric: metrics.Refusal(v.Name), Limit: v.Name, Reason: ReasonLimited(v), RetryAfter: v.RetryAfterSeconds()}
}

// UpgradeLimited returns the response to an upgrade that a limit rejects.
func UpgradeLimited(v limit.Result) *UpgradeError {
	u := &UpgradeError{http.StatusTooManyRequests, max(1, v.RetryAfterSeconds()), ReasonLimited(v)}
	s := limit.Lookup(v.Name)
	if Code(s.Code) == codeOverloaded {
		u.Code = http.StatusServiceUnavailable
	}
	if s.Kind == limit.Concurrent {
		u.RetryAfter = DefaultRetryAfter
	}
	return u
}

// CloseOverLimit closes a connection that has exceeded a limit, such as the operation rate.
func CloseOverLimit(v limit.Result) CloseReason {
	text := ReasonLimited(v)
	reason, _, _ := strings.Cut(text, ":")
	return CloseReason{Err: text, Code: ws.StatusPolicyViolation, Reason: reason,
		ErrorCode: Code(limit.Lookup(v.Name).Code), Metric: metrics.Refusal(v.Name), Kind: audit.KindLimited}
}
