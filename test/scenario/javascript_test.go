//go:build scenario

package scenario

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"sync"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// javaScript is the Node.js process of js/main.mjs, which describes the protocol.
type javaScript struct {
	mu    sync.Mutex // guards the fields below
	input io.Writer
	calls []func(javaScriptLine) // by the call's number, minus one
}

type javaScriptLine struct {
	Call   int
	Report pageReport
	Done   bool
	Result json.RawMessage
	Error  *javaScriptError
}

type javaScriptError struct {
	Message   string
	Permanent bool
}

func (e *javaScriptError) Error() string { return e.Message }

func (w *world) startJavaScript() {
	log := w.openLog("javascript")
	defer log.Close()
	cmd := exec.Command("node", "js/main.mjs")
	cmd.Stderr = log
	input, err := cmd.StdinPipe()
	testkit.Must(w.t, err)
	output, err := cmd.StdoutPipe()
	testkit.Must(w.t, err)
	testkit.Must(w.t, cmd.Start())
	w.javaScript = &javaScript{input: input}
	go func() { // ends with the process
		err := w.javaScript.read(output)
		w.violate(ruleRecovery, "", "the JavaScript clients have crashed, see javascript.log: %v", err)
	}()
}

func (j *javaScript) read(output io.Reader) error {
	decoder := json.NewDecoder(bufio.NewReader(output))
	for {
		var line javaScriptLine
		if err := decoder.Decode(&line); err != nil {
			return err
		}
		j.mu.Lock()
		handle := j.calls[line.Call-1]
		j.mu.Unlock()
		handle(line)
	}
}

// call calls a function of a module in js/, and decodes its result unless result is nil. The
// function's signal aborts when ctx ends.
func (j *javaScript) call(ctx context.Context, module, function string, args, result any, report func(pageReport)) error {
	done := make(chan javaScriptLine, 1)
	j.mu.Lock()
	j.calls = append(j.calls, func(line javaScriptLine) {
		if line.Done {
			done <- line
		} else {
			report(line.Report)
		}
	})
	number := len(j.calls)
	j.mu.Unlock()
	if err := j.send(object{"call": number, "module": module, "function": function, "args": args}); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return errors.Join(ctx.Err(), j.send(object{"abort": number}))
	case line := <-done:
		switch {
		case line.Error != nil:
			return line.Error
		case result != nil:
			return json.Unmarshal(line.Result, result)
		}
		return nil
	}
}

// send needs no lock, because a file serializes its writes.
func (j *javaScript) send(line object) error {
	_, err := j.input.Write(append(encode(line), '\n'))
	return err
}
