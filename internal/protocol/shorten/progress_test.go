package shorten_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func FuzzProgressKeepsTextAndSteps(f *testing.F) {
	f.Add("short", "a", uint8(0))
	f.Add(strings.Repeat("é😀 \"x\"\n", 500), "a", uint8(0))
	f.Add(strings.Repeat("\x1b", 500), "\u2028", uint8(200))
	f.Add("long fields", strings.Repeat("u", 2000), uint8(2))
	f.Add("many fields", "", uint8(255))
	f.Fuzz(func(t *testing.T, text, extra string, count uint8) {
		text, extra = "a"+strings.ToValidUTF8(text, ""), strings.ToValidUTF8(extra, "")
		metadata := map[string]any{"step": 3, "total_steps": 9}
		fields := map[string]any{"text": text, "metadata": metadata, "run": "r"}
		for i := range count {
			name := fmt.Sprint(i, extra)
			metadata[name], fields[name] = extra, extra
		}
		data, err := json.Marshal(fields)
		testkit.Must(t, err)
		kept := shorten.Progress(data)
		var got struct {
			Text, Run string
			Metadata  map[string]any
		}
		testkit.Must(t, json.Unmarshal(kept, &got))
		if len(kept) > 1024 || len(data) <= 1024 && string(kept) != string(data) {
			t.Errorf("%d bytes became %d", len(data), len(kept))
		}
		if got.Text == "" || !strings.HasPrefix(text, got.Text) || got.Run != "r" || got.Metadata["step"] != 3.0 || got.Metadata["total_steps"] != 9.0 {
			t.Errorf("got %s", kept)
		}
		for name, value := range got.Metadata {
			if fmt.Sprint(value) != fmt.Sprint(metadata[name]) {
				t.Errorf("the field %q was changed", name)
			}
		}
	})
}
