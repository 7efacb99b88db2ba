package ingest_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
)

func FuzzWorkNeverBeginsAfterItsArrival(f *testing.F) {
	for _, age := range []string{"", "0", "1500", "-1", "1.5", "4398046511103", "99999999999999999999"} {
		f.Add(age)
	}
	arrivedAt := time.Now()
	f.Fuzz(func(t *testing.T, age string) {
		began, refusal := ingest.Began(age, arrivedAt)
		if began.After(arrivedAt) || began.IsZero() != (age == "" || refusal != nil) {
			t.Errorf("%q gives %v, %v", age, began, refusal)
		}
	})
}
