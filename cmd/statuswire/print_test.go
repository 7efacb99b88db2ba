package main

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

// A client must not be able to inject control sequences into the output of `session list
// --json` through its connection name.
func TestPrintJSONEscapesTerminalControlCodes(t *testing.T) {
	const name = "\u009b2J\x1b]0;x\a\u202e\x7f\U000e0041 Ünï <世界> 🙂"
	var out bytes.Buffer
	if err := printJSON(&out, map[string]string{"name": name}); err != nil {
		t.Fatal(err)
	}
	line := strings.TrimSuffix(out.String(), "\n")
	if strings.ContainsAny(line, "\u009b\x1b\a\u202e\x7f\U000e0041\n") || !strings.Contains(line, " Ünï <世界> 🙂") {
		t.Errorf("printed %q", line)
	}
	var read map[string]string
	if err := json.Unmarshal([]byte(line), &read); err != nil || read["name"] != name {
		t.Errorf("read back as %q, %v", read, err)
	}
}
