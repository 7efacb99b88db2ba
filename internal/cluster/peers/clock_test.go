package peers

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAClockThatDiffersIsToldOfOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ahead = -3 * time.Second
		var c clock
		told := 0
		for range 60 {
			if by, news := c.hears(time.Now(), time.Now().Add(ahead)); news {
				if told++; by != ahead {
					t.Errorf("it is %v ahead, want %v", by, ahead)
				}
			}
			time.Sleep(time.Second)
		}
		if told != 1 {
			t.Errorf("told %d times", told)
		}
		for range 20 { // it is set
			c.hears(time.Now(), time.Now())
			time.Sleep(time.Second)
		}
		for range 20 {
			if _, news := c.hears(time.Now(), time.Now().Add(ahead)); news {
				told++
			}
			time.Sleep(time.Second)
		}
		if told != 2 {
			t.Errorf("it differs again, and told %d times", told)
		}
	})
}

// What comes behind a standstill has been under way for long.
func TestAStandstillIsNoClockThatDiffers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c clock
		hear := func(late time.Duration) {
			if by, news := c.hears(time.Now(), time.Now().Add(-late)); news {
				t.Errorf("it is %v ahead", by)
			}
		}
		for range 5 {
			for range 7 {
				hear(time.Millisecond)
				time.Sleep(time.Second)
			}
			time.Sleep(25 * time.Second)
			for late := 25 * time.Second; late >= 0; late -= time.Second {
				hear(late)
			}
		}
	})
}
