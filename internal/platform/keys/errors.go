package keys

import (
	"fmt"
	"io/fs"
)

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

// InsecureModeError reports that a secret is accessible to every user of the machine.
type InsecureModeError struct {
	Path string
	Mode fs.FileMode // the permission bits
	Dir  bool        // Path is the secret's directory
}

// Error implements error.
func (e *InsecureModeError) Error() string {
	mode := "600"
	if e.Dir {
		mode = "700"
	}
	return fmt.Sprintf("%s is accessible to every user of this machine (mode %04o): run `chmod %s %s`", e.Path, e.Mode, mode, e.Path)
}
