package strictjson_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

func TestSyntaxErrorNamesPosition(t *testing.T) {
	for text, want := range map[string]string{
		`[1, 2]`:              "<nil>",
		`[1, 2,]`:             "invalid character ']' looking for beginning of value at line 1, column 7",
		"[\r\n {\"é\":1,}\n]": "invalid character '}' looking for beginning of object key string at line 2, column 9",
		"":                    "unexpected end of JSON input at line 1, column 1",
	} {
		if got := fmt.Sprint(strictjson.SyntaxError([]byte(text))); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func FuzzSyntaxError(f *testing.F) {
	f.Add([]byte("[\n{\"a\":1,}"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if err := strictjson.SyntaxError(data); (err == nil) != json.Valid(data) {
			t.Errorf("%q: %v", data, err)
		}
	})
}
