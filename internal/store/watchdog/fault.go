package watchdog

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
)

// ErrStuck is wrapped by Engine.Restart when the old server does not stop. No other server may
// use its directory, so the process must be restarted.
var ErrStuck = errors.New("the old NATS server did not stop")

// ErrStoreStuck is wrapped by Watchdog.Alive when the server does not respond although its disk works.
// Such a server cannot be stopped, and anything that calls it may block forever.
var ErrStoreStuck = errors.New(causeStuck)

// Fault describes why a stream cannot accept writes.
type Fault struct {
	Stream string
	Cause  string // safe to show to clients: "no space left on device"
	Detail string // the full error, for the log
	Stays  bool   // only a server restart clears it
	Gone   bool   // the stream or its directory does not exist
}

// Error returns a message such as "stream STATUS is not writable: no space left on device".
func (f Fault) Error() string { return fmt.Sprintf("stream %s is not writable: %s", f.Stream, f.Cause) }

// Cause reduces a write error from nats-server or the operating system to the kind of failure,
// because the full text contains paths.
func Cause(text string) string {
	for _, errno := range []syscall.Errno{
		syscall.ENOSPC, syscall.EDQUOT, syscall.EFBIG, syscall.EMFILE, syscall.ENFILE, syscall.EROFS,
		syscall.EACCES, syscall.EPERM, syscall.EIO, syscall.ESTALE, syscall.ENODEV, syscall.ENOENT,
	} {
		if strings.Contains(text, errno.Error()) {
			return errno.Error()
		}
	}
	return "write error"
}
