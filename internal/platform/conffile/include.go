package conffile

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/statuswire/statuswire/internal/platform/textenc"
)

// Limits on what a configuration includes.
const (
	maxIncludeDepth = 16
	maxIncludes     = 500
)

// reader joins a file and its includes into one text. It implements visitor.
type reader struct {
	opts      Options
	flat      strings.Builder
	locations []Location // origin of each line of flat

	fatal        []*Error // errors that prevent parsing
	syntaxErrors []*Error // syntax errors that the parser may accept

	files    []*source // include stack; the first is the main file
	includes int       // number of includes followed

	blocks          []map[string]Location // the keys of each open block
	overrideWarning *Error                // logged if the last key's value turns out to be a block
}

// source is a file that is being read.
type source struct {
	name, dir string
	info      os.FileInfo // nil if the text is not on disk
	text      string
	copied    int // bytes of text that are in flat
	line      int // line number at offset copied
}

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

func read(data []byte, opts Options) *reader {
	r := &reader{opts: opts, blocks: []map[string]Location{{}}}
	info, _ := os.Stat(opts.Name) // only to recognize a cycle
	r.inline(&source{name: opts.Name, dir: cmp.Or(opts.Dir, "."), info: info}, data)
	return r
}

// inline appends a file to flat, starting on a new line.
func (r *reader) inline(f *source, data []byte) {
	data, err := textenc.Decode(data)
	if err != nil {
		r.fatal = append(r.fatal, Location{File: f.name}.Errorf("%v", err))
		return
	}
	f.text = lineEnds.Replace(string(data))
	f.line = 1
	if utf8Err := textenc.Check([]byte(f.text)); utf8Err != nil {
		r.fatal = append(r.fatal, Location{f.name, utf8Err.Line}.Errorf("%v: save the file as UTF-8", utf8Err))
		return
	}
	if before, _, found := strings.Cut(f.text, "\x00"); found { // the parser treats NUL as the end of the file
		r.fatal = append(r.fatal, Location{f.name, 1 + strings.Count(before, "\n")}.Errorf("NUL byte: save the file as UTF-8"))
		return
	}
	r.warnAboutLookalike(f)
	r.files = append(r.files, f)
	r.startLine()
	scan(f.text, r)
	r.copyTo(len(f.text))
	r.files = r.files[:len(r.files)-1]
}

// lookalike skips strings and comments, and captures a non-breaking space or a typographic quote.
var lookalike = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|'[^']*'|(?:#|//).*|([\x{a0}“”„‘’])`)

// warnAboutLookalike logs the first non-breaking space or typographic quote, which are common
// in text pasted from a web page. They are valid in an unquoted value, where they silently
// change a password or a name.
func (r *reader) warnAboutLookalike(f *source) {
	if !strings.ContainsAny(f.text, "\u00a0“”„‘’") {
		return
	}
	for _, m := range lookalike.FindAllStringSubmatchIndex(f.text, -1) {
		if m[2] >= 0 {
			r.opts.Logger.Warn("a non-breaking space or a typographic quote is read as part of a key or value; replace it with a plain space or quote",
				"file", f.name, "line", 1+strings.Count(f.text[:m[2]], "\n"), "character", fmt.Sprintf("%U", []rune(f.text[m[2]:m[3]])[0]))
			return
		}
	}
}

func (r *reader) current() *source { return r.files[len(r.files)-1] }

func (r *reader) at(line int) Location { return Location{r.current().name, line} }

// location returns the origin of a line of flat.
func (r *reader) location(line int) Location {
	return r.locations[min(max(line, 1), len(r.locations))-1]
}

// startLine starts a line of flat at the current position of the current file.
func (r *reader) startLine() {
	if len(r.locations) > 0 {
		r.flat.WriteByte('\n')
	}
	r.locations = append(r.locations, r.at(r.current().line))
}

// copyTo appends the current file to flat, up to the offset.
func (r *reader) copyTo(offset int) {
	f := r.current()
	for line := range strings.Lines(f.text[min(f.copied, offset):offset]) {
		line, ended := strings.CutSuffix(line, "\n")
		r.flat.WriteString(line)
		if ended {
			f.line++
			r.startLine()
		}
	}
	f.copied = max(f.copied, offset)
}

// Include replaces the directive with the file.
func (r *reader) Include(path string, line, start, end int) {
	r.copyTo(start)
	f := r.current()
	rest := strings.TrimLeft(f.text[end:], " \t")
	if strings.HasPrefix(rest, ";") || strings.HasPrefix(rest, ",") {
		rest = rest[1:]
	}
	f.copied = len(f.text) - len(rest)
	if len(r.fatal) > 0 {
		return
	}
	name := filepath.Join(f.dir, path)
	if _, err := os.Stat(name); err != nil && filepath.IsAbs(path) {
		name = path // try the relative path first, because nats-server treats even absolute paths as relative
	}
	info, data, err := r.open(name)
	if err != nil {
		r.fatal = append(r.fatal, r.at(line).Errorf("included file %q %v", path, err))
		return
	}
	r.inline(&source{name: name, dir: filepath.Dir(name), info: info}, data)
	r.startLine()
}

// open reads an included file. Its error completes "included file NAME …".
func (r *reader) open(name string) (os.FileInfo, []byte, error) {
	r.includes++
	info, err := os.Stat(name)
	switch {
	case err != nil && r.opts.Dir == "" && len(r.files) == 1:
		return nil, nil, fmt.Errorf("does not exist: the path is relative to the working directory")
	case err != nil:
		return nil, nil, fmt.Errorf("cannot be read: the path is relative to this file's directory")
	case r.isOpen(info):
		return nil, nil, fmt.Errorf("includes itself: %s", r.chain())
	case len(r.files) > maxIncludeDepth:
		return nil, nil, fmt.Errorf("is nested too deeply: the limit is %d levels: %s", maxIncludeDepth, r.chain())
	case r.includes > maxIncludes:
		return nil, nil, fmt.Errorf("exceeds the limit of %d included files", maxIncludes)
	case !info.Mode().IsRegular():
		return nil, nil, fmt.Errorf("is not a regular file")
	}
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot be read: %w", err)
	}
	return info, data, nil
}

// isOpen reports whether the file is already on the include stack, under any name.
func (r *reader) isOpen(info os.FileInfo) bool {
	for _, f := range r.files {
		if f.info != nil && os.SameFile(f.info, info) {
			return true
		}
	}
	return false
}

// chain describes the includes that lead to the current position.
func (r *reader) chain() string {
	var steps []string
	for _, f := range r.files {
		steps = append(steps, fmt.Sprintf("%s:%d", f.name, f.line))
	}
	return strings.Join(steps, " → ")
}

// OuterBrace drops the braces around an included file, which may land inside a block.
func (r *reader) OuterBrace(offset int) {
	if len(r.files) > 1 {
		r.copyTo(offset)
		r.current().copied = offset + 1
	}
}

// SyntaxError implements visitor.
func (r *reader) SyntaxError(line int, what string) {
	r.syntaxErrors = append(r.syntaxErrors, r.at(line).Errorf("%s", badSyntax(what)))
}

// BadSize implements visitor.
func (r *reader) BadSize(line int, what string) {
	r.fatal = append(r.fatal, r.at(line).Errorf("bad value: %s; text goes in quotes", what))
}

// Key warns about a key that is repeated within one file. Overriding a value from another file
// is the normal use of includes.
func (r *reader) Key(name string, line int) {
	keys := r.blocks[len(r.blocks)-1]
	at := r.at(line)
	earlier, found := keys[name]
	keys[name] = at
	r.overrideWarning = nil
	switch {
	case !found:
	case earlier.File == at.File:
		r.warn(at.Errorf("key %q is also in line %d: the last value is used", name, earlier.Line))
	default:
		r.overrideWarning = at.Errorf("block %q replaces the whole block at %s:%d: repeat the keys that you want to keep", name, earlier.File, earlier.Line)
	}
}

// EnterBlock warns about a block that replaces a block from another file.
func (r *reader) EnterBlock() {
	if r.overrideWarning != nil {
		r.warn(r.overrideWarning)
		r.overrideWarning = nil
	}
	r.blocks = append(r.blocks, map[string]Location{})
}

// LeaveBlock implements visitor.
func (r *reader) LeaveBlock() {
	r.blocks = r.blocks[:len(r.blocks)-1]
	r.overrideWarning = nil
}

func (r *reader) warn(e *Error) {
	r.opts.Logger.Warn("a key is repeated", "file", e.File, "line", e.Line, "effect", e.Text)
}
