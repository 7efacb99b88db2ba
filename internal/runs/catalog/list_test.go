package catalog_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestListContinuesAfterChangesWhileItYields(t *testing.T) {
	t.Parallel()
	c, visits := &calendar{t: t, now: time.Unix(1e9, 0)}, 0
	c.Catalog = catalog.New(catalog.Options{Yield: func() bool {
		visits++
		if visits != 3 {
			return false
		}
		for _, id := range []string{"1", "4", "7"} {
			c.Remove(c.Lookup("c", id))
		}
		c.start(status.Run{ID: "later"})
		return true
	}})
	for i := range 10 {
		c.start(status.Run{ID: fmt.Sprint(i)})
	}
	q, err := catalog.ParseQuery(status.RunRequest{})
	testkit.Must(t, err)
	found, _ := c.List("c", false, q)
	var got []string
	for _, e := range found {
		got = append(got, e.ID)
	}
	if want := []string{"9", "8", "6", "5", "3", "2", "0"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
