package options

import "fmt"

// Number is a count, a size or a time.Duration.
type Number interface{ ~int | ~int64 }

// NotNegative returns an error that names the option if its value is negative. Like AtLeast, it
// is meant as an argument of errors.Join.
func NotNegative[T Number](name string, value T) error {
	if value < 0 {
		return fmt.Errorf("%s %v is negative: omit it to use the default", name, value)
	}
	return nil
}

// AtLeast returns an error that names the option if its value is below least.
func AtLeast[T Number](name string, value, least T) error {
	if value < least {
		return fmt.Errorf("%s is %v: it must be at least %v", name, value, least)
	}
	return nil
}

// ZeroOrAtLeast is like AtLeast, but accepts zero, which stands for the default.
func ZeroOrAtLeast[T Number](name string, value, least T) error {
	if err := AtLeast(name, value, least); err != nil && value != 0 {
		return fmt.Errorf("%w, or 0 for the default", err)
	}
	return nil
}
