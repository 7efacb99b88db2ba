package externalstream

import (
	"fmt"
	"strconv"
)

// position identifies a message. Its time tells apart the streams that have had one name.
type position struct {
	stream   string
	seq      uint64
	unixNano int64
}

// covers reports whether other is p, or precedes it in the same stream.
func (p position) covers(other position) bool {
	return other.stream == p.stream && other.seq <= p.seq && other.unixNano <= p.unixNano
}

func (p position) String() string {
	text := append(make([]byte, 0, 64), p.stream...)
	text = strconv.AppendUint(append(text, ' '), p.seq, 10)
	text = strconv.AppendInt(append(text, ' '), p.unixNano, 10)
	return string(text)
}

// id returns a message id for a status that has none.
func (p position) id() string {
	return strconv.FormatUint(p.seq, 36) + "@" + strconv.FormatInt(p.unixNano, 36)
}

// parsePosition reverses String. For other text, the result covers nothing.
func parsePosition(text string) (p position) {
	if _, err := fmt.Sscan(text, &p.stream, &p.seq, &p.unixNano); err != nil {
		return position{}
	}
	return p
}

// MarshalText and UnmarshalText give a position the same form in the bookmark.
func (p position) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

func (p *position) UnmarshalText(text []byte) error {
	*p = parsePosition(string(text))
	return nil
}
