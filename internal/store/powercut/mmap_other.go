//go:build !unix

package powercut

import "os"

func mapFile(*os.File, int) []byte { return nil }

func unmapFile([]byte) {}
