package durable

import (
	"bytes"
	"encoding/binary"
	"errors"

	"golang.org/x/sys/unix"
)

// watcher reports new files of a directory. The kernel queues an event within the call that creates the
// file, so reading the queue directly misses none, as a library's goroutine would.
type watcher struct {
	fd     int
	buffer [4096]byte
}

// newWatcher returns nil if the user's inotify instances are used up.
func newWatcher(dir string) *watcher {
	fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		return nil
	}
	w := &watcher{fd: fd}
	if _, err := unix.InotifyAddWatch(fd, dir, unix.IN_CREATE); err != nil {
		w.close()
		return nil
	}
	return w
}

func (w *watcher) close() { _ = unix.Close(w.fd) }

// created returns the names since the previous call. ok is false if the queue has overflowed, or the
// directory is gone.
func (w *watcher) created() (names []string, ok bool) {
	for {
		n, err := unix.Read(w.fd, w.buffer[:])
		if err != nil {
			return names, errors.Is(err, unix.EAGAIN)
		}
		for events := w.buffer[:n]; len(events) > 0; {
			var event unix.InotifyEvent
			start, err := binary.Decode(events, binary.NativeEndian, &event)
			if err != nil || event.Mask&unix.IN_CREATE == 0 {
				return nil, false
			}
			end := start + int(event.Len)
			names = append(names, string(bytes.TrimRight(events[start:end], "\x00")))
			events = events[end:]
		}
	}
}
