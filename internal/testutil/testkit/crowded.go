package testkit

import (
	"fmt"
	"runtime"
	"strings"
)

// JSONList returns an array of almost size bytes that repeats one element.
func JSONList(element string, size int) string {
	return "[" + strings.Repeat(element+",", (size-len("[]"))/len(element+",")-1) + element + "]"
}

// JSONFields returns an object of almost size bytes with as many fields as fit.
func JSONFields(size int) string {
	object := []byte(`{"":0`)
	for i := 0; len(object) < size-16; i++ {
		object = fmt.Appendf(object, `,"%x":0`, i)
	}
	return string(object) + "}"
}

// AllocatedBy returns the bytes that the process allocates during f. The test must not be parallel.
func AllocatedBy(f func()) int {
	// Two collections empty every sync.Pool, so the result does not depend on what ran before.
	runtime.GC()
	runtime.GC()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}
