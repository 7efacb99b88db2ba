package livetext

import (
	"errors"
	"fmt"
	"strings"

	"github.com/statuswire/statuswire/status"
)

// Option is what a subscriber has asked for.
type Option uint8

// The options. Each includes the one before it.
const (
	Off         Option = iota
	Text               // text=live
	TextAndRuns        // text=live&runs=live
)

// ParseOption validates the parameters text and runs, which may be empty. Without text, runs may be the
// application's own parameter.
func ParseOption(text, runs string) (Option, error) {
	isLive := func(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "live") }
	switch {
	case text == "" && isLive(runs):
		return Off, errors.New("runs=live needs text=live")
	case text == "":
		return Off, nil
	case !isLive(text):
		return Off, fmt.Errorf("text is %s: it must be live", status.Quote(text))
	case runs == "":
		return Text, nil
	case !isLive(runs):
		return Off, fmt.Errorf("runs is %s: it must be live", status.Quote(runs))
	}
	return TextAndRuns, nil
}
