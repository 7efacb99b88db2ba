package tracing

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

// environment is the process's environment with invalid values removed and others normalized.
type environment struct {
	rewritten map[string]string // "" for a variable that is treated as unset
	warnings  []error
}

func (e *environment) get(name string) string {
	if value, ok := e.rewritten[name]; ok {
		return value
	}
	return strings.TrimSpace(os.Getenv(name))
}

// getLower is like get, for case-insensitive values.
func (e *environment) getLower(name string) string { return strings.ToLower(e.get(name)) }

func (e *environment) set(name, value string) {
	if _, ok := e.rewritten[name]; ok || value != os.Getenv(name) {
		e.rewritten[name] = value
	}
}

// ignore treats the variable as unset. The reason must not quote its value.
func (e *environment) ignore(name, reason string) {
	e.set(name, "")
	e.warnings = append(e.warnings, fmt.Errorf("%s is ignored: %s", name, reason))
}

// choice returns the value in lower case, or "" if it is unset or not one of the choices.
func (e *environment) choice(name string, choices ...string) string {
	if value := e.getLower(name); value == "" || slices.Contains(choices, value) {
		e.set(name, value)
	} else {
		e.ignore(name, "it must be one of "+strings.Join(choices, ", "))
	}
	return e.get(name)
}

// checkNumber ignores a value that is not a whole number in the range.
func (e *environment) checkNumber(name string, minValue, maxValue int) {
	value := e.get(name)
	e.set(name, value) // the SDK does not accept spaces around it
	if n, err := strconv.Atoi(value); value != "" && (err != nil || n < minValue || n > maxValue) {
		e.ignore(name, fmt.Sprintf("it must be a whole number from %d to %d, without a unit; times are in milliseconds", minValue, maxValue))
	}
}

// apply changes the process's environment until restore is called. The SDK reads it whatever its
// options are, and prints the values that it cannot parse, even secret ones.
func (e *environment) apply() (restore func()) {
	original := map[string]string{}
	for name, value := range e.rewritten {
		original[name] = os.Getenv(name)
		setenv(name, value)
	}
	return func() {
		for name, value := range original {
			setenv(name, value)
		}
	}
}

// setenv cannot fail, because its names and values come from the environment.
func setenv(name, value string) {
	if value == "" {
		_ = os.Unsetenv(name)
	} else {
		_ = os.Setenv(name, value)
	}
}
