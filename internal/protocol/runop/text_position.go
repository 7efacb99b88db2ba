package runop

import (
	"bytes"
	"strconv"

	"github.com/statuswire/statuswire/status"
)

// HeaderTextPosition has the TextPosition of a stored delta. Only the server sets and reads it.
const HeaderTextPosition = "Status-Run-At"

const firstText = "first"

// TextPosition says which text a delta belongs to, and where. Its header has one of three forms:
//
//	first       the first text of the run
//	1200        an offset in a part of the first attempt that was never replaced
//	1200 2 7    the offset, the attempt and the replacements
type TextPosition struct {
	// Offset is the size of the part before the delta, in bytes. It is 0 for a replacement.
	Offset  int
	Attempt status.Attempt
	// Replacements changes with each replacement of the part. It may also change with the owner of the runs.
	Replacements int
	// IsFirst means that the run has had no text in any part or attempt.
	IsFirst bool
}

// Append appends the header's value.
func (p TextPosition) Append(dst []byte) []byte {
	if p.IsFirst {
		return append(dst, firstText...)
	}
	dst = strconv.AppendInt(dst, int64(p.Offset), 10)
	if p.Attempt == 1 && p.Replacements == 0 {
		return dst
	}
	dst = strconv.AppendInt(append(dst, ' '), int64(p.Attempt), 10)
	return strconv.AppendInt(append(dst, ' '), int64(p.Replacements), 10)
}

// ParseTextPosition returns false for a missing header, as in the deltas that release 0.9 has stored.
func ParseTextPosition(value []byte) (p TextPosition, ok bool) {
	if string(value) == firstText {
		return TextPosition{Attempt: 1, IsFirst: true}, true
	}
	numbers := [...]int{0, 1, 0}
	count := 0
	for field := range bytes.SplitSeq(value, []byte(" ")) {
		n, err := strconv.Atoi(string(field))
		if err != nil || n < 0 || count == len(numbers) {
			return TextPosition{}, false
		}
		numbers[count] = n
		count++
	}
	return TextPosition{Offset: numbers[0], Attempt: status.Attempt(numbers[1]), Replacements: numbers[2]}, true
}
