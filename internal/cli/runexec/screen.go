package runexec

import (
	"io"
	"strings"

	"github.com/statuswire/statuswire/internal/platform/termtext"
)

// screenStream keeps those of a terminal's codes without which the text would be wrong: they move the
// cursor or erase. Colours are opt-in, because pages may show the output as plain text.
type screenStream struct {
	io.WriteCloser
	keepsColors bool
	codes       termtext.Stripper
	redraws     bool // the command has gone back over its output
}

func (s *screenStream) Write(p []byte) (int, error) {
	text := string(p)
	s.redraws = s.redraws || strings.Count(text, "\r") > strings.Count(text, "\r\n")
	_, err := io.WriteString(s.WriteCloser, s.codes.Replace(text, s.filter))
	return len(p), err
}

func (s *screenStream) filter(control []byte) string {
	var keep bool
	code := string(control)
	final := rune(control[len(control)-1])
	switch {
	case final == 'm':
		keep = s.keepsColors
	case code == "K", code == "0K": // grep and compilers send it after each colour, where it erases nothing
		keep = s.redraws
	case strings.ContainsRune("@ABCDEFGHJKLMPSTXdfsu", final):
		keep = true
		s.redraws = true
	}
	if !keep {
		return ""
	}
	return "\x1b[" + string(control)
}
