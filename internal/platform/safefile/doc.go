// Package safefile reads, writes and watches the files that hold secrets, keys and small records.
//
// A file is read only if its mode keeps other users out. A written file appears complete or not at
// all, with mode 0600. If root creates it, it belongs to the owner of its directory: the server runs
// as that user, and could not read what a command under sudo has written.
package safefile
