package bench_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/bench"
)

func TestOptionsRejectInvalidValues(t *testing.T) {
	good := bench.Options{Row: bench.Rows()[0], Statuswire: "x", Self: "y", Duration: time.Second, Rounds: 1}
	if err := good.Validate(); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*bench.Options){
		"no sockets":        func(o *bench.Options) { o.Row.Sockets = 0 },
		"uneven subjects":   func(o *bench.Options) { o.Row.Subjects = 3 },
		"no rate":           func(o *bench.Options) { o.Row.Rate = 0 },
		"no binary":         func(o *bench.Options) { o.Statuswire = "" },
		"no helper program": func(o *bench.Options) { o.Self = "" },
		"zero duration":     func(o *bench.Options) { o.Duration = 0 },
		"no rounds":         func(o *bench.Options) { o.Rounds = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			o := good
			change(&o)
			if o.Validate() == nil {
				t.Fatal("no error")
			}
		})
	}
}

func TestIdleOptionsRejectInvalidValues(t *testing.T) {
	good := func() bench.IdleOptions {
		o := bench.DefaultIdle()
		o.Statuswire, o.Centrifugo, o.Self = "x", "y", "z"
		return o
	}
	if err := good().Validate(); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*bench.IdleOptions){
		"no rows":              func(o *bench.IdleOptions) { o.Rows = nil },
		"no sockets":           func(o *bench.IdleOptions) { o.Rows[1].Sockets = 0 },
		"uneven subjects":      func(o *bench.IdleOptions) { o.Rows[2].Subjects = 3 },
		"negative hold":        func(o *bench.IdleOptions) { o.Rows[0].Hold = -1 },
		"delay above one hour": func(o *bench.IdleOptions) { o.Rows[0].After = 2 * time.Hour },
		"no servers":           func(o *bench.IdleOptions) { o.Servers = nil },
		"baseline server":      func(o *bench.IdleOptions) { o.Servers = []string{bench.Floor} },
		"no binary":            func(o *bench.IdleOptions) { o.Statuswire = "" },
		"no Centrifugo binary": func(o *bench.IdleOptions) { o.Centrifugo = "" },
		"no helper program":    func(o *bench.IdleOptions) { o.Self = "" },
		"no rounds":            func(o *bench.IdleOptions) { o.Rounds = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			o := good()
			change(&o)
			if o.Validate() == nil {
				t.Fatal("no error")
			}
		})
	}
}

func TestLatencyOptionsRequireCentrifugoBinary(t *testing.T) {
	o := bench.DefaultLatency()
	o.Statuswire = "x"
	if o.Validate() == nil {
		t.Fatal("no error without Centrifugo")
	}
	o.Centrifugo = "y"
	if err := o.Validate(); err != nil {
		t.Fatal(err)
	}
	o.Servers = []string{"redis"}
	if o.Validate() == nil {
		t.Fatal("no error for an unknown server")
	}
}

func TestReplayOptionsRejectInvalidValues(t *testing.T) {
	good := bench.DefaultReplayOptions()
	good.Statuswire = "x"
	if err := good.Validate(); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*bench.ReplayOptions){
		"no binary":                   func(o *bench.ReplayOptions) { o.Statuswire = "" },
		"no live sockets":             func(o *bench.ReplayOptions) { o.Live.Sockets = 0 },
		"several live subjects":       func(o *bench.ReplayOptions) { o.Live.Subjects = 2 },
		"nothing to read":             func(o *bench.ReplayOptions) { o.Replayed = 0 },
		"more than the history limit": func(o *bench.ReplayOptions) { o.Replayed = 10_001 },
		"more than the stream holds":  func(o *bench.ReplayOptions) { o.Stream = o.Replayed - 1 },
		"no readers":                  func(o *bench.ReplayOptions) { o.Readers = 0 },
		"zero duration":               func(o *bench.ReplayOptions) { o.Duration = 0 },
		"no rounds":                   func(o *bench.ReplayOptions) { o.Rounds = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			o := good
			change(&o)
			if o.Validate() == nil {
				t.Fatal("no error")
			}
		})
	}
}

func TestClusterOptionsRejectInvalidValues(t *testing.T) {
	if err := bench.DefaultCluster().Validate(); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*bench.ClusterOptions){
		"two nodes":               func(o *bench.ClusterOptions) { o.Nodes = 2 },
		"no rounds":               func(o *bench.ClusterOptions) { o.Rounds = 0 },
		"rate too high":           func(o *bench.ClusterOptions) { o.Rate = 5000 },
		"zero duration":           func(o *bench.ClusterOptions) { o.Duration = 0 },
		"zero statuses in flight": func(o *bench.ClusterOptions) { o.Outstanding = []int{0} },
		"no in-flight counts":     func(o *bench.ClusterOptions) { o.Outstanding = nil },
	} {
		t.Run(name, func(t *testing.T) {
			o := bench.DefaultCluster()
			change(&o)
			if o.Validate() == nil {
				t.Fatal("no error")
			}
		})
	}
}
