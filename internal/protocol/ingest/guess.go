package ingest

import "bytes"

// MayNameRun reports whether a payload that is not parsed yet may have the field "run", in any letter
// case or with escapes. It is never false for a status that names a run, and allocates nothing. After
// parsing, use Status.NamesRun, which is exact.
func MayNameRun(payload []byte) bool {
	return hasQuotedRun(payload) || hasEscapedLetter(payload)
}

func hasQuotedRun(rest []byte) bool {
	const name = `"run"`
	for {
		i := bytes.IndexByte(rest, '"')
		if i < 0 || len(rest)-i < len(name) {
			return false
		}
		found := rest[i : i+len(name)]
		if found[len(name)-1] == '"' && bytes.EqualFold(found, []byte(name)) {
			return true
		}
		rest = rest[i+1:]
	}
}

// hasEscapedLetter looks for \u0040 to \u007f, which include all ASCII letters.
func hasEscapedLetter(rest []byte) bool {
	for {
		_, rest, _ = bytes.Cut(rest, []byte(`\u00`))
		if len(rest) == 0 {
			return false
		}
		if rest[0] >= '4' && rest[0] <= '7' {
			return true
		}
	}
}
