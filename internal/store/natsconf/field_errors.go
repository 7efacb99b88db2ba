package natsconf

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/statuswire/statuswire/internal/platform/conffile"
)

// position matches the "file:line:column: " prefix of a nats-server 2.15.2 configuration error.
var position = regexp.MustCompile(`^:(\d+):-?\d+: `)

// fieldErrors converts nats-server's errors about the merged text to Errors at their original
// file locations. Warnings are logged.
func fieldErrors(opts Options, places []conffile.Location, err error) error {
	locate := func(err error) *Error {
		text := err.Error()
		place := conffile.Location{File: opts.Name}
		if m := position.FindStringSubmatch(text); m != nil {
			text = text[len(m[0]):]
			if line, err := strconv.Atoi(m[1]); err == nil && line >= 1 && line <= len(places) {
				place = places[line-1]
			}
		}
		if strings.HasSuffix(text, "import not authorized") {
			text += ": add an export that covers this subject to the account that it is imported from, and list the importing account in its accounts"
		}
		return place.Errorf("%s", text)
	}
	all, ok := err.(interface{ Errors() []error })
	if !ok {
		return locate(err)
	}
	if w, ok := err.(interface{ Warnings() []error }); ok {
		for _, warning := range w.Warnings() {
			opts.Logger.Warn(locate(warning).Error())
		}
	}
	var errs []*Error
	for _, fieldErr := range all.Errors() {
		errs = append(errs, locate(fieldErr))
	}
	return conffile.Join(errs)
}
