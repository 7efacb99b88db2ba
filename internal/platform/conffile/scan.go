package conffile

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// visitor receives the elements of a text in order.
type visitor interface {
	Key(name string, line int)
	// SyntaxError reports invalid syntax that the parser may accept while dropping a key.
	SyntaxError(line int, what string)
	// BadSize reports an invalid number with a unit, which the parser would drop or misread.
	// The message omits the value, which may be a secret.
	BadSize(line int, what string)
	// Include reports an include directive, which spans the bytes from start to end.
	Include(path string, line, start, end int)
	// OuterBrace reports the offset of a brace around the whole file, as in JSON.
	OuterBrace(offset int)
	// EnterBlock and LeaveBlock surround the contents of a block, whether it is the value of
	// the last key or an element of a list.
	EnterBlock()
	LeaveBlock()
}

// maxNesting is the maximum depth to which blocks and lists are scanned.
const maxNesting = 100

// scanner scans configuration text. pos is a byte offset.
type scanner struct {
	text    string
	pos     int
	line    int
	nesting int
	visitor visitor
}

// eof marks the end of the text, which never contains NUL.
const eof = 0

// scan reports the keys, includes and blocks of text to v. It runs alongside the nats-server
// parser, which silently keeps the last of two equal keys and follows any include. It knows
// enough of the syntax of nats-server 2.15.2 (conf/lex.go) to find keys, and leaves other
// errors to the parser.
func scan(text string, v visitor) {
	s := scanner{text: text, line: 1, visitor: v}
	for s.pos < len(s.text) {
		s.block(inFile)
	}
}

// peek returns the next character without consuming it.
func (s *scanner) peek() rune {
	if s.pos >= len(s.text) {
		return eof
	}
	r, _ := utf8.DecodeRuneInString(s.text[s.pos:])
	return r
}

// next consumes and returns the next character.
func (s *scanner) next() rune {
	if s.pos >= len(s.text) {
		return eof
	}
	r, width := utf8.DecodeRuneInString(s.text[s.pos:])
	s.pos += width
	if r == '\n' {
		s.line++
	}
	return r
}

// skip consumes characters while match returns true.
func (s *scanner) skip(match func(rune) bool) {
	for s.pos < len(s.text) && match(s.peek()) {
		s.next()
	}
}

// until consumes and returns the characters before the first match.
func (s *scanner) until(match func(rune) bool) string {
	start := s.pos
	s.skip(func(r rune) bool { return !match(r) })
	return s.text[start:s.pos]
}

func isLineEnd(r rune) bool   { return r == '\n' || r == '\r' }
func isBlank(r rune) bool     { return r == ' ' || r == '\t' }
func isSeparator(r rune) bool { return r == '=' || r == ':' }

// endsValue reports whether r ends an unquoted value.
func endsValue(r rune) bool {
	isDelimiter := r == ';' || r == ',' || r == '}'
	return isLineEnd(r) || isBlank(r) || isDelimiter
}

// blockContext says what encloses a block.
type blockContext int

const (
	inFile   blockContext = iota
	inBraces              // optional braces around the whole file
	inValue               // a key's value or a list element
)

// block scans keys and values up to the brace that ends the block.
func (s *scanner) block(in blockContext) {
	for s.pos < len(s.text) {
		switch r := s.peek(); {
		case unicode.IsSpace(r):
			s.next()
		case s.comment():
		case r == '}' && in != inFile:
			if in == inBraces {
				s.visitor.OuterBrace(s.pos)
			}
			s.next()
			return
		case r == '}' && strings.TrimSpace(s.text[s.pos+1:]) == "":
			s.visitor.OuterBrace(s.pos)
			s.pos = len(s.text) // the parser tolerates one extra closing brace
		case r == '{' && in != inValue:
			s.visitor.OuterBrace(s.pos)
			s.next()
			s.nested(func() { s.block(inBraces) })
			if in == inBraces {
				s.separatorAfterBraces()
			}
		default:
			s.entry(in)
			s.separator(in)
		}
	}
	if in == inValue {
		s.reportUnclosed("block")
	}
}

// comment skips a comment and reports whether there was one.
func (s *scanner) comment() bool {
	if s.peek() != '#' && !strings.HasPrefix(s.text[s.pos:], "//") {
		return false
	}
	s.until(isLineEnd)
	return true
}

// separator scans from the end of a value to the next key or the end of the block.
func (s *scanner) separator(in blockContext) {
	for s.pos < len(s.text) {
		switch r := s.peek(); {
		case isBlank(r):
			s.next()
		case s.comment():
			if in == inFile {
				return
			}
		case r == '/':
			s.next()
			if in == inValue {
				return
			}
		case isLineEnd(r) || r == ';' || r == ',':
			s.next()
			return
		case in == inFile && r == '}':
			s.visitor.OuterBrace(s.pos)
			s.next()
			return
		default:
			return
		}
	}
}

// separatorAfterBraces scans the separator after nested outer braces.
func (s *scanner) separatorAfterBraces() {
	for !s.comment() {
		switch r := s.peek(); {
		case isBlank(r) || isLineEnd(r) || r == '/':
			s.next()
		case r == ';' || r == ',':
			s.next()
			return
		default:
			return
		}
	}
}

// entry scans a key and its value, or an include.
func (s *scanner) entry(in blockContext) {
	if quote := s.peek(); quote == '"' || quote == '\'' {
		s.next()
		name := s.until(func(r rune) bool { return r == quote })
		if s.next() != quote {
			s.reportUnclosed("quote")
			return
		}
		s.visitor.Key(name, s.line)
	} else if s.bareKey(in) {
		return
	}
	s.skip(unicode.IsSpace)
	if isSeparator(s.peek()) {
		s.next()
		// Outside of a block other spaces, such as a form feed, begin the value.
		s.skip(func(r rune) bool {
			isSpaceInBlock := in == inValue && unicode.IsSpace(r)
			return isBlank(r) || isLineEnd(r) || isSpaceInBlock
		})
	}
	switch {
	case in == inValue && s.peek() == '}':
		s.visitor.SyntaxError(s.line, "the last key of the block has no value")
	case s.peek() == eof:
		s.visitor.SyntaxError(s.line, "the last key has no value")
	default:
		s.value()
	}
}

// bareKey scans an unquoted key and reports whether it was an include directive.
func (s *scanner) bareKey(in blockContext) (include bool) {
	if s.peek() == '/' && in == inValue {
		s.next() // a lone slash
	}
	start := s.pos
	s.next() // a key has at least one character
	s.until(func(r rune) bool { return unicode.IsSpace(r) || isSeparator(r) })
	name := s.text[start:s.pos]
	if unicode.IsSpace(s.peek()) && strings.EqualFold(name, "include") {
		s.includePath(start)
		return true
	}
	s.visitor.Key(name, s.line)
	return false
}

// includePath scans the path of an include directive.
func (s *scanner) includePath(start int) {
	s.skip(isBlank)
	line := s.line
	quote := s.peek()
	if quote == '"' || quote == '\'' {
		s.next()
		path := s.until(func(r rune) bool { return r == quote })
		s.next()
		s.visitor.Include(path, line, start, s.pos)
		return
	}
	path := s.until(endsIncludePath)
	s.visitor.Include(path, line, start, s.pos)
}

// endsIncludePath reports whether r ends an unquoted path.
func endsIncludePath(r rune) bool {
	isDelimiter := r == ';' || r == '}' || r == '\''
	return isLineEnd(r) || isBlank(r) || isDelimiter
}

// value scans a key's value or a list element.
func (s *scanner) value() {
	s.skip(isBlank)
	switch r := s.peek(); {
	case r == '{':
		s.next()
		s.visitor.EnterBlock()
		s.nested(func() { s.block(inValue) })
		s.visitor.LeaveBlock()
	case r == '[':
		s.next()
		s.nested(s.list)
	case r == '\'':
		s.next()
		s.until(func(r rune) bool { return r == '\'' })
		if s.next() != '\'' {
			s.reportUnclosed("quote")
		}
	case r == '"':
		s.next()
		s.quoted()
	case r == '(':
		s.next()
		s.multilineString()
	case r == '-' || unicode.IsDigit(r):
		s.number()
	default:
		s.word()
	}
}

// nested calls inside one level deeper. Beyond maxNesting, scanning stops.
func (s *scanner) nested(inside func()) {
	s.nesting++
	if s.nesting > maxNesting {
		s.pos = len(s.text)
		return
	}
	inside()
	s.nesting--
}

func (s *scanner) list() {
	for s.pos < len(s.text) {
		switch r := s.peek(); {
		case r == ']':
			s.next()
			return
		case s.comment():
		case unicode.IsSpace(r), r == ',', r == '/':
			s.next()
		default:
			before := s.pos
			s.value()
			if s.pos == before {
				s.next() // not the start of a value
			}
		}
	}
	s.reportUnclosed("list")
}

// quoted scans up to the closing double quote.
func (s *scanner) quoted() {
	for s.pos < len(s.text) {
		switch s.next() {
		case '\\':
			s.next()
		case '"':
			return
		}
	}
	s.reportUnclosed("quote")
}

// reportUnclosed reports that the text ends inside a construct.
func (s *scanner) reportUnclosed(construct string) {
	s.visitor.SyntaxError(s.line, "a "+construct+" is not closed")
}

// multilineString scans up to a closing parenthesis on its own line.
func (s *scanner) multilineString() {
	for s.pos < len(s.text) {
		if s.next() != '\n' || s.peek() != ')' {
			continue
		}
		s.next()
		if r := s.peek(); r == '\n' || r == eof {
			return
		}
	}
}

// word scans a value without quotes.
func (s *scanner) word() {
	for s.pos < len(s.text) {
		switch r := s.peek(); {
		case r == '\\':
			s.next()
			s.next()
		case r == '\'':
			s.next()
			return
		case endsValue(r) || r == ']':
			return
		default:
			s.next()
		}
	}
}
