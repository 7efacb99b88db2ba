package conffile

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// visitor receives the elements of a text in order.
type visitor interface {
	Key(name string, line int)
	// Broken tells what is wrong with the syntax although the parser may take it, and
	// then drops a key.
	SyntaxError(line int, what string)
	// BadSize tells what is wrong with a number that has a unit, and what to do. The parser
	// takes it: it drops the key, or makes another number of it. The text is without the
	// value, which may be a secret.
	BadSize(line int, what string)
	// Include reports an include directive, which spans the bytes from start to end.
	Include(path string, line, start, end int)
	// OuterBrace reports the offset of a brace around the whole file, as in JSON.
	OuterBrace(offset int)
	// Opened and Closed surround what is in a block, whether that is the value of the
	// last key or stands in a list.
	EnterBlock()
	LeaveBlock()
}

// maxNesting is how deep blocks and lists are scanned.
const maxNesting = 100

// scanner goes through a text. Its position is in bytes.
type scanner struct {
	text    string
	pos     int
	line    int
	nesting int
	visitor visitor
}

// end stands for the end of the text. There is no NUL in it.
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

// peek is the next character.
func (s *scanner) peek() rune {
	if s.pos >= len(s.text) {
		return eof
	}
	r, _ := utf8.DecodeRuneInString(s.text[s.pos:])
	return r
}

// next takes the next character.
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

// skip takes characters for as long as they are of the kind.
func (s *scanner) skip(match func(rune) bool) {
	for s.pos < len(s.text) && match(s.peek()) {
		s.next()
	}
}

// until takes characters up to one of the kind, and returns what they are.
func (s *scanner) until(match func(rune) bool) string {
	start := s.pos
	s.skip(func(r rune) bool { return !match(r) })
	return s.text[start:s.pos]
}

func isLineEnd(r rune) bool   { return r == '\n' || r == '\r' }
func isBlank(r rune) bool     { return r == ' ' || r == '\t' }
func isSeparator(r rune) bool { return r == '=' || r == ':' }

// endsValue is true for what ends a value without quotes.
func endsValue(r rune) bool {
	return isLineEnd(r) || isBlank(r) || r == ';' || r == ',' || r == '}'
}

// surrounds is what a block stands in.
type blockContext int

const (
	inFile   blockContext = iota
	inBraces              // around all of a file, where they mean nothing
	inValue               // of a key, or in a list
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
			s.pos = len(s.text) // one brace too many at the end is forgiven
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

// comment skips one, if there is one.
func (s *scanner) comment() bool {
	if s.peek() != '#' && !strings.HasPrefix(s.text[s.pos:], "//") {
		return false
	}
	s.until(isLineEnd)
	return true
}

// separate scans what is between a value and the next key, or the end of the block.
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

// separateBraces scans what follows braces that stand in braces.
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
		s.skip(func(r rune) bool { return isBlank(r) || isLineEnd(r) || in == inValue && unicode.IsSpace(r) })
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

// bareKey scans a key without quotes. It is true for an include.
func (s *scanner) bareKey(in blockContext) (include bool) {
	if s.peek() == '/' && in == inValue {
		s.next() // half a comment
	}
	start := s.pos
	s.next() // whatever it is, a key has a character
	s.until(func(r rune) bool { return unicode.IsSpace(r) || isSeparator(r) })
	name := s.text[start:s.pos]
	if unicode.IsSpace(s.peek()) && strings.EqualFold(name, "include") {
		s.includePath(start)
		return true
	}
	s.visitor.Key(name, s.line)
	return false
}

// path scans what is included.
func (s *scanner) includePath(start int) {
	s.skip(isBlank)
	line, quote := s.line, s.peek()
	if quote == '"' || quote == '\'' {
		s.next()
		path := s.until(func(r rune) bool { return r == quote })
		s.next()
		s.visitor.Include(path, line, start, s.pos)
		return
	}
	path := s.until(func(r rune) bool { return isLineEnd(r) || isBlank(r) || r == ';' || r == '}' || r == '\'' })
	s.visitor.Include(path, line, start, s.pos)
}

// value scans what follows a key, or is in a list.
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

// nested scans what is inside; from some depth on nothing more is found.
func (s *scanner) nested(inside func()) {
	if s.nesting++; s.nesting > maxNesting {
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
			if s.value(); s.pos == before {
				s.next() // no value begins like this
			}
		}
	}
	s.reportUnclosed("list")
}

// quoted scans up to the quote that ends the text.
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

// open tells that the text ends inside of something.
func (s *scanner) reportUnclosed(construct string) {
	s.visitor.SyntaxError(s.line, "a "+construct+" is not closed")
}

// lines scans up to a parenthesis that has a line of its own.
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
