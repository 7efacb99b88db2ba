package strictjson_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

func BenchmarkJSON(b *testing.B) {
	for size, words := range map[string]int{"small": 2, "large": 2000} {
		value := nestedRecord{Inner: record{ID: "c1", Note: strings.Repeat("Größe \"7\" of the report\n", words)}, Labels: map[string]string{"team": "red"}}
		data, _ := strictjson.Encode(value)
		buffer := make([]byte, 0, 2*len(data))
		for name, call := range map[string]func(){
			"DecodeRecord": func() { _, _ = strictjson.DecodeRecord[nestedRecord](data) },
			"Encode":       func() { _, _ = strictjson.Encode(&value) },
			"AppendText":   func() { strictjson.AppendText(buffer, value.Inner.Note) },
			"Compact":      func() { strictjson.Compact(data) },
		} {
			b.Run(name+"/"+size, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					call()
				}
			})
		}
	}
}
