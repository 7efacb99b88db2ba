package natsproto

import "strings"

// Matches reports whether a subscription to pattern receives subject. subject is literal;
// pattern may contain * and >.
func Matches(pattern, subject string) bool {
	for {
		p, pRest, pMore := strings.Cut(pattern, ".")
		if p == ">" && !pMore {
			return subject != ""
		}
		s, sRest, sMore := strings.Cut(subject, ".")
		tokenMatches := s != "" && (p == "*" || p == s)
		if !tokenMatches || pMore != sMore {
			return false
		}
		if !pMore {
			return true
		}
		pattern = pRest
		subject = sRest
	}
}

// IsLiteral reports whether subject is valid and has no wildcards: non-empty tokens separated
// by dots, without white space.
func IsLiteral(subject string) bool {
	if strings.ContainsAny(subject, " \t\r\n\f") {
		return false
	}
	for token := range strings.SplitSeq(subject, ".") {
		if token == "" || token == "*" || token == ">" {
			return false
		}
	}
	return true
}

// IsPattern reports whether subject is valid for a subscription. Any token may be *, and the
// last one may be >.
func IsPattern(subject string) bool {
	if strings.ContainsAny(subject, " \t\r\n\f") {
		return false
	}
	for {
		token, rest, more := strings.Cut(subject, ".")
		misplacedWildcard := token == ">" && more
		if token == "" || misplacedWildcard {
			return false
		}
		if !more {
			return true
		}
		subject = rest
	}
}
