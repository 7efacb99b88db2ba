package engine

import (
	"errors"
	"os"
)

// pinPattern names a pin. At its start nats-server removes, in the background and without a
// word, what begins with a dot: so each start has a pin of another name, and none is left over.
const pinPattern = ".pin-*"

// Pin keeps the folders of the accounts there, by an empty file in each, on a server of a
// cluster that has started. nats-server removes such a folder a moment after its last stream,
// also while the next one is being made in it, as in a restore. A server alone then refuses
// that stream, and is asked again; but a replica that fails has the whole cluster delete it,
// even when it was said to be made (nats-server 2.15.2, processStreamAssignmentResults).
func (f storeDir) Pin() error {
	return errors.Join(pinDir(f.streams(f.Status)), pinDir(f.streams(f.State)))
}

func pinDir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	file, err := os.CreateTemp(dir, pinPattern)
	if err != nil {
		return err
	}
	return file.Close()
}
