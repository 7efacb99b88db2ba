package redact

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// minValueBytes is the length below which a value is too likely to occur in ordinary text.
const minValueBytes = 6

// Secrets hides known values, and keys' tokens, in text that is about to be published. Unlike
// Credentials, it leaves all other text alone. After the last Add it is safe for concurrent use.
type Secrets struct {
	// OnHidden, unless nil, gets a variable's name when a secret from it is first hidden.
	OnHidden func(variable string)

	byText      map[string]*secret
	characters  map[string]*character
	byFirstByte [256][]*secret
	beginnings  [256][256]bool // the first two bytes, which rule out most positions
	shortest    int
	named       sync.Map // the variables that OnHidden has got
}

// NewSecrets returns a set that hides only keys' tokens, and in a Stream those of read-only links.
func NewSecrets() *Secrets {
	s := &Secrets{byText: map[string]*secret{}, characters: map[string]*character{}, shortest: minTokenBytes}
	for _, prefix := range []string{tokenPrefix, linkPrefix} {
		s.beginnings[prefix[0]][prefix[1]] = true
		s.beginnings[prefix[0]][escape] = true
	}
	return s
}

// Add hides a value of any length, and each of its lines that is not trivial. They may be escaped
// as in JSON, URLs, HTML and shells, and have terminal codes in between. A value that is not trivial
// is also hidden in Base64. Surrounding white space does not count.
func (s *Secrets) Add(value string) { s.add("", value) }

// AddUnlessTrivial is Add, except for values such as 1 or true.
func (s *Secrets) AddUnlessTrivial(value string) { s.addUnlessTrivial("", value) }

func (s *Secrets) addUnlessTrivial(variable, value string) {
	if !isTrivial(strings.TrimSpace(value)) {
		s.add(variable, value)
	}
}

func (s *Secrets) add(variable, value string) {
	if value = strings.TrimSpace(value); value == "" {
		return
	}
	texts := []string{value}
	if !isTrivial(value) {
		texts = append(texts, base64Forms(value)...)
	}
	for line := range strings.FieldsFuncSeq(value, func(r rune) bool { return r == '\n' || r == '\r' }) {
		if line = strings.TrimSpace(line); !isTrivial(line) {
			texts = append(texts, line)
		}
	}
	for _, text := range texts {
		if s.byText[text] == nil {
			s.byText[text] = s.newSecret(text)
		}
		if known := s.byText[text]; variable != "" && !slices.Contains(known.variables, variable) {
			known.variables = append(known.variables, variable)
		}
	}
}

func (s *Secrets) newSecret(text string) *secret {
	added := new(secret)
	for literal := range strings.SplitSeq(text, "") {
		if s.characters[literal] == nil {
			s.characters[literal] = newCharacter(literal)
		}
		added.characters = append(added.characters, s.characters[literal])
	}
	s.shortest = min(s.shortest, len(text))
	for _, spelling := range added.characters[0].spellings {
		first := spelling[0]
		if !slices.Contains(s.byFirstByte[first], added) {
			s.byFirstByte[first] = append(s.byFirstByte[first], added)
		}
		seconds := &s.beginnings[first]
		seconds[escape] = true
		switch {
		case len(spelling) > 1:
			seconds[spelling[1]] = true
			seconds[spelling[1]&^('a'-'A')] = true
		case len(added.characters) > 1:
			for _, next := range added.characters[1].spellings {
				seconds[next[0]] = true
			}
		default:
			for second := range seconds {
				seconds[second] = true
			}
		}
	}
	return added
}

var settingWords = []string{"always", "default", "disable", "disabled", "enable", "enabled", "optional", "required", "undefined"}

func isTrivial(value string) bool {
	return len(value) < minValueBytes || slices.Contains(settingWords, strings.ToLower(value))
}

// find returns the longest match at the beginning of a text, and names the variables that it
// hides. If the text is final, a long beginning of a secret counts.
func (s *Secrets) find(text []byte, final, links bool) (longest match) {
	consider := func(m match, variables []string) {
		if final && m.begun >= minCutCharacters {
			m.length = len(text)
		}
		if m.length > 0 {
			s.name(variables)
		}
		longest.merge(m)
	}
	for _, candidate := range s.byFirstByte[text[0]] {
		consider(candidate.match(text), candidate.variables)
	}
	if text[0] == tokenPrefix[0] && longest.length < minTokenBytes {
		consider(matchToken(text, tokenPrefix, "_-"), nil)
	}
	if links && text[0] == linkPrefix[0] {
		consider(matchToken(text, linkPrefix, "_-."), nil)
	}
	return longest
}

func (s *Secrets) name(variables []string) {
	for _, variable := range variables {
		if _, isNamed := s.named.LoadOrStore(variable, nil); !isNamed && s.OnHidden != nil {
			s.OnHidden(variable)
		}
	}
}

// Text replaces each secret with Hidden. Call it before the text is cut to a limit.
func (s *Secrets) Text(text string) string {
	stream := Stream{secrets: s, pending: []byte(text)}
	return string(stream.End())
}

var jsonScalar = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*`)

// JSON applies Text to each string, name and number of a document, however it is escaped there.
func (s *Secrets) JSON(document string) string {
	return jsonScalar.ReplaceAllStringFunc(document, func(scalar string) string {
		text := scalar
		_ = json.Unmarshal([]byte(scalar), &text) // a number stays as it is written
		masked := s.Text(text)
		if masked == text {
			return scalar
		}
		encoded, _ := json.Marshal(masked) // strings always encode
		return string(encoded)
	})
}

// ID replaces an id that contains a secret with a hash, so that different ids stay different.
// It is only for secrets that are too random to guess.
func (s *Secrets) ID(id string) string {
	if s.Text(id) == id {
		return id
	}
	return fmt.Sprintf("hidden-%.12x", sha256.Sum256([]byte(id)))
}
