package keys

import "fmt"

// MissingError reports that a data directory lacks a key that the server creates at startup. It
// wraps os.ErrNotExist.
type MissingError struct {
	DataDir string
	Path    string // path of the key
	err     error
}

// Error implements error.
func (e *MissingError) Error() string {
	return fmt.Sprintf("there is no %s: `statuswire serve --data %s` creates it on first start", e.Path, e.DataDir)
}

// Unwrap implements errors.Unwrap.
func (e *MissingError) Unwrap() error { return e.err }
