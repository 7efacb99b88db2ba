package kvcache_test

import (
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/store/kvcache"
)

func TestValidateRejectsInvalidOptions(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string]kvcache.Options{
		"a negative timeout":          {WriteTimeout: -1},
		"a heartbeat of a minute":     {Heartbeat: time.Minute},
		"a negative window":           {Window: -1},
		"a heartbeat of a nanosecond": {Heartbeat: 1},
	} {
		if opts.Validate() == nil {
			t.Errorf("%s: no error", name)
		}
	}
	if err := kvcache.DefaultOptions().Validate(); err != nil {
		t.Error(err)
	}
}
