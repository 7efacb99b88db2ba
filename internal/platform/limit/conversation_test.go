package limit_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
)

func TestExemptFirstChangesAppliesOncePerConversation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := openConn(t, limit.NewChanges(), limit.Rule{Value: 1})
		b.meter.ExemptFirstChanges()
		for i := range 256 {
			b.wantCounted(fmt.Sprintf("status.c%d.engine", i), fmt.Sprintf("status.c%d.tool", i))
		}
		b.wantUsed(0)
		time.Sleep(time.Second)
		b.wantCounted("status.c0.info")
		b.wantUsed(1)
		b.wantRejected("status.c1.info", time.Minute)
		b.wantRejected("status.c256.info", time.Minute) // free changes are bounded too
		time.Sleep(time.Minute)
		b.wantCounted("status.c256.info")
		b.wantUsed(0)
	})
}

func TestCategoriesAreLimitedPerConversationAndPerConnection(t *testing.T) {
	set := limit.Options{MeterRules: limit.MeterRules{CountWildcards: true}}
	m := limit.NewMeter(set.WithDefaults().MeterRules)
	ten := []string{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"}
	all := func(i int) limit.SubOp {
		return limit.SubOp{Conversation: fmt.Sprint("c", i), Category: limit.Wildcard, Covered: ten}
	}
	for i := range 60 {
		if v := m.Sub(all(i)); v.Hit() {
			t.Fatalf("conversation %d: %+v", i, v)
		}
		if v := m.Sub(limit.SubOp{Conversation: "c0", Category: "k"}); i < 59 && (v.Name != limit.CategoriesPerConversation || v.Used != 10) {
			t.Fatalf("an eleventh category: %+v", v)
		}
	}
	if v := m.Sub(all(60)); v.Name != limit.Categories || v.Used != 600 {
		t.Errorf("a 61st conversation: %+v", v)
	}
}

func TestDefaultLimitsCountOnlyNamedCategories(t *testing.T) {
	m := limit.NewMeter(limit.DefaultOptions().MeterRules)
	twelve := []string{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"}
	if v := m.Sub(limit.SubOp{Conversation: "c", Category: limit.Wildcard, Covered: twelve}); v.Hit() {
		t.Fatalf("a wildcard: %+v", v)
	}
	for i, category := range twelve {
		v := m.Sub(limit.SubOp{Conversation: "named", Category: category})
		if refused := v.Name == limit.CategoriesPerConversation && v.Used == 10; refused != (i >= 10) {
			t.Errorf("category %d: %+v", i+1, v)
		}
	}
	if v := m.Sub(limit.SubOp{Conversation: "named", Category: limit.Wildcard, Covered: twelve}); v.Hit() {
		t.Errorf("a wildcard beside ten named categories: %+v", v)
	}
}
