package strictjson_test

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

func FuzzCompactEqualsTheStandardOne(f *testing.F) {
	for _, s := range []string{" null ", `"a b"`, "{ \"a \\\" b\" :\t[ 1 ,\r\n\"\\\\\" , { } ] }", `[ "<&>\u0041", "é  😀" ]`, "{\"a\": \"\u2028\xff\", \"a\": \"\\ud800\"}"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var want bytes.Buffer
		if json.Compact(&want, data) != nil {
			return
		}
		if got := strictjson.Compact(data); !bytes.Equal(got, want.Bytes()) {
			t.Errorf("got %s, want %s", got, want.Bytes())
		}
	})
}
