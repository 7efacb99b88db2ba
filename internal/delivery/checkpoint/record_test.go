package checkpoint_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
)

const goodRecord = `{"u":"alice","n":"6f9619ff-8b86-4a5b-b42d-00cf4fc964ff","m":{"c1":{"engine":{"e":"d9fdx0sj3k3z","a":120}}}}`

// Foreign data in the stream, such as a JetStream acknowledgement or a status, must not affect
// the valid records.
func TestReadRecordsSkipsOnlyInvalidLines(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		data string
		want int
	}{
		"one":                                {goodRecord + "\n", 1},
		"two":                                {goodRecord + "\n" + goodRecord, 2},
		"an acknowledgement":                 {`{"stream":"STATUS","seq":7}`, 0},
		"user id stored by an older version": {`{"u":"Jos\ufffd","n":"6f9619ff-8b86-4a5b-b42d-00cf4fc964ff"}`, 1},
		"unknown field":                      {`{"u":"alice","n":"6f9619ff-8b86-4a5b-b42d-00cf4fc964ff","m":{"c1":{"engine":{"a":120}}},"x":1}`, 1},
		"unknown nested field":               {`{"u":"alice","n":"6f9619ff-8b86-4a5b-b42d-00cf4fc964ff","m":{"c1":{"engine":{"a":120,"x":1}}}}`, 1},
		"duplicate user field":               {`{"u":"bob","u":"alice","n":"6f9619ff-8b86-4a5b-b42d-00cf4fc964ff"}`, 0},
		"another spelling":                   {`{"U":"alice","N":"6f9619ff-8b86-4a5b-b42d-00cf4fc964ff"}`, 0},
		"valid record among invalid lines":   {"nonsense\n" + goodRecord + "\n{}\n", 1},
		"name that is not resumable":         {`{"u":"alice","n":"tab"}`, 0},
		"nobody's":                           {`{"u":"","n":"6f9619ff-8b86-4a5b-b42d-00cf4fc964ff"}`, 0},
		"a negative number":                  {`{"u":"alice","n":"6f9619ff-8b86-4a5b-b42d-00cf4fc964ff","k":-1}`, 0},
		"invalid conversation id":            {`{"u":"alice","n":"6f9619ff-8b86-4a5b-b42d-00cf4fc964ff","m":{"a.b":{"engine":{"a":1}}}}`, 0},
	} {
		n, err := checkpoint.ReadRecords([]byte(c.data))
		if n != c.want {
			t.Errorf("%s: %d records, want %d (%v)", name, n, c.want, err)
		}
	}
}

func FuzzReadRecords(f *testing.F) {
	f.Add([]byte(`{"u":"alice","n":"6f9619ff-8b86-4a5b-b42d-00cf4fc964ff","phx":{"v":1,"r":5,"m":{"c1":{"c":["tool"],"s":{"tool":2}}}}}`))
	f.Add([]byte(goodRecord))
	f.Add([]byte(goodRecord + "\n{}\n"))
	f.Add([]byte(`{"u":"\ud800","n":"6f9619ff-8b86-4a5b-b42d-00cf4fc964ff","m":{"c1":{"*":{"s":{"tool":1},"t":-1}}}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		n, err := checkpoint.ReadRecords(data)
		if n == 0 && err == nil && len(data) > 0 {
			t.Errorf("%q: got neither records nor an error", data)
		}
	})
}
