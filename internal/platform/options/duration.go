package options

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

// leadingUnit matches a number of weeks or days, and the space after it.
var leadingUnit = regexp.MustCompile(`^(\d+(?:\.\d+)?)([wdWD]) ?`)

// ParseDuration is like time.ParseDuration, but the text may begin with weeks and days, as in "7d" or
// "1d12h". A day has 24 hours.
func ParseDuration(text string) (time.Duration, error) {
	var total time.Duration
	for rest := text; ; {
		number := rest
		scale := time.Duration(1)
		if m := leadingUnit.FindStringSubmatch(rest); m == nil {
			rest = ""
		} else {
			number = m[1] + "h"
			scale = 24
			rest = rest[len(m[0]):]
			if strings.EqualFold(m[2], "w") {
				scale *= 7
			}
		}
		d, err := time.ParseDuration(number)
		overflows := d > (math.MaxInt64-total)/scale
		hasSignedPart := number != text && strings.ContainsAny(number, "+-")
		if err != nil || overflows || hasSignedPart {
			return 0, fmt.Errorf(`%.40q is not a duration such as "30s", "12h" or "7d"`, text)
		}
		total += d * scale
		if rest == "" {
			return total, nil
		}
	}
}
