package linepub

import (
	"bufio"
	"errors"
	"io"
	"sort"
	"strings"

	"github.com/statuswire/statuswire/internal/platform/redact"
	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// readLines passes each line that is not blank to emit, as valid UTF-8. CR ends a line too, as in
// a progress bar. What exceeds the size of a status is dropped, after the secrets are hidden.
func readLines(r io.Reader, secrets *redact.Secrets, emit func(string)) error {
	decoded, err := textenc.NewReader(r)
	if err != nil {
		return err
	}
	in := bufio.NewReader(secrets.NewReader(decoded))
	var line []byte
	for {
		b, err := in.ReadByte()
		if err == nil && b != '\n' && b != '\r' {
			if len(line) < status.MaxMessageBytes {
				line = append(line, b)
			}
			continue
		}
		// Concatenated files have a byte order mark each.
		if text := strings.TrimPrefix(string(line), textenc.BOM); strings.TrimSpace(text) != "" {
			emit(strings.ToValidUTF8(withoutAnnouncedLink(text, secrets), "\uFFFD"))
		}
		line = line[:0]
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// withoutAnnouncedLink hides the link that exec --share prints among a command's output. Other links
// stay, because a script may pipe one from share on purpose.
func withoutAnnouncedLink(line string, secrets *redact.Secrets) string {
	if strings.Contains(line, "statuswire: ") {
		return secrets.TextWithoutLinks(line)
	}
	return line
}

// fit cuts text, with an ellipsis, so that it takes at most maxBytes as a JSON string.
func fit(text string, maxBytes int) string {
	tooLong := func(s string) bool {
		encoded, _ := strictjson.Encode(s) // strings always encode
		return len(encoded) > maxBytes
	}
	if !tooLong(text) {
		return text
	}
	cut := func(n int) string { return shorten.Text(text, n) + "…" }
	return cut(sort.Search(len(text), func(n int) bool { return tooLong(cut(n + 1)) }))
}
