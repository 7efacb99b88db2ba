//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// startOrder asks a library for one start in the conversation c1.
type startOrder struct {
	url, token string
	call       string         // the name of a startCall
	parent     string         // the run whose step the call "step" starts
	fields     map[string]any // as on the wire
}

// startDriver derives each option's name from its field's, so a new field needs no change here.
type startDriver func(*testing.T, startOrder)

func startWithGo(t *testing.T, order startOrder) {
	publisher, err := broadcaster.Connect(order.url, order.token)
	testkit.Must(t, err)
	var opts broadcaster.RunOptions
	for field, value := range order.fields {
		if field != "run" {
			setRunOption(t, &opts, field, value)
		}
	}
	ctx, id := t.Context(), order.fields["run"].(string)
	var run *broadcaster.Run
	switch order.call {
	case "queue":
		_, err = publisher.QueueRun(ctx, "c1", id, opts)
		testkit.Must(t, err)
		return
	case "run":
		run, err = publisher.StartRun(ctx, "c1", id, opts)
	case "step":
		run, err = publisher.StartRun(ctx, "c1", order.parent, broadcaster.RunOptions{})
		testkit.Must(t, err)
		run, err = run.StartStep(ctx, id, opts)
	}
	testkit.Must(t, err)
	testkit.Must(t, run.End(ctx, nil, nil))
}

func setRunOption(t *testing.T, opts *broadcaster.RunOptions, field string, value any) {
	name := strings.ReplaceAll(field, "_", "")
	if value == false {
		name, value = "not"+name, true
	}
	option := reflect.ValueOf(opts).Elem().FieldByNameFunc(func(goName string) bool { return strings.EqualFold(goName, name) })
	if !option.IsValid() {
		t.Fatalf("RunOptions has no field for %s", field)
	}
	if option.Type() == reflect.TypeFor[time.Duration]() {
		var err error
		value, err = time.ParseDuration(value.(string))
		testkit.Must(t, err)
	}
	testkit.Must(t, json.Unmarshal(encodeOption(t, value), option.Addr().Interface()))
}

func encodeOption(t *testing.T, value any) []byte {
	data, err := json.Marshal(value)
	testkit.Must(t, err)
	return data
}

func startWithScript(program string, args ...string) startDriver {
	return func(t *testing.T, order startOrder) {
		order.run(t, program, slices.Concat(args, []string{order.call, order.parent, string(encodeOption(t, order.fields))}))
	}
}

func startWithCommand(bin string) startDriver {
	return func(t *testing.T, order startOrder) {
		args := []string{order.call, "c1"}
		for field, value := range order.fields {
			args = append(args, startFlags(t, field, value)...)
		}
		if order.call == "exec" {
			args = append(args, "--", bin, "--version")
		}
		order.run(t, bin, args)
	}
}

func startFlags(t *testing.T, field string, value any) (flags []string) {
	name := strings.ReplaceAll(field, "_", "-")
	if field == "run" {
		name = "id"
	}
	switch value := value.(type) {
	case bool:
		if !value {
			name = "not-" + name
		}
		return []string{"--" + name}
	case []any:
		for _, item := range value {
			flags = append(flags, "--"+strings.TrimSuffix(name, "s"), fmt.Sprint(item))
		}
		return flags
	case map[string]any:
		return []string{"--" + name, string(encodeOption(t, value))}
	}
	return []string{"--" + name, fmt.Sprint(value)}
}

func (o startOrder) run(t *testing.T, program string, args []string) {
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env = append(os.Environ(), "PYTHONPATH=../../python/src", "STATUSWIRE_URL="+o.url, "STATUSWIRE_TOKEN="+o.token)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", cmd.Args, err, out)
	}
}
