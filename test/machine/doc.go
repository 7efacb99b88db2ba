// Package machine runs the release files in virtual machines, under a real systemd and Docker. It
// executes every code block of the two guides, cuts the power, and restores backups onto empty
// machines. `make test-machine` builds the guest with build-guest.sh, and runs the tests.
package machine
