package bench

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestTableAlignsColumns(t *testing.T) {
	var got strings.Builder
	table := newTable(&got, "server | 100 %")
	table.row("%s | %d", "centrifugo", 7)
	testkit.Must(t, table.Flush())
	if want := "| server     | 100 % |\n|---         |---    |\n| centrifugo | 7     |\n"; got.String() != want {
		t.Errorf("got\n%swant\n%s", &got, want)
	}
}
