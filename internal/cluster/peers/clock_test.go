package peers

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestClockSkewIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ahead = -3 * time.Second
		var c skewDetector
		reports := 0
		for range 60 {
			if by, newlySkewed := c.observe(time.Now(), time.Now().Add(ahead)); newlySkewed {
				reports++
				if by != ahead {
					t.Errorf("got offset %v, want %v", by, ahead)
				}
			}
			time.Sleep(time.Second)
		}
		if reports != 1 {
			t.Errorf("reported %d times", reports)
		}
		for range 20 { // the clock is corrected
			c.observe(time.Now(), time.Now())
			time.Sleep(time.Second)
		}
		for range 20 {
			if _, newlySkewed := c.observe(time.Now(), time.Now().Add(ahead)); newlySkewed {
				reports++
			}
			time.Sleep(time.Second)
		}
		if reports != 2 {
			t.Errorf("got %d reports after the skew returned, want 2", reports)
		}
	})
}

// Messages received after a stall have been in transit for a long time.
func TestStallIsNotReportedAsClockSkew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c skewDetector
		observe := func(late time.Duration) {
			if by, newlySkewed := c.observe(time.Now(), time.Now().Add(-late)); newlySkewed {
				t.Errorf("it is %v ahead", by)
			}
		}
		for range 5 {
			for range 7 {
				observe(time.Millisecond)
				time.Sleep(time.Second)
			}
			time.Sleep(25 * time.Second)
			for late := 25 * time.Second; late >= 0; late -= time.Second {
				observe(late)
			}
		}
	})
}
