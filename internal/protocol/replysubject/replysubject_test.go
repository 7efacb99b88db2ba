package replysubject_test

import (
	"fmt"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/replysubject"
)

const inbox replysubject.Inbox = "_INBOX_broadcaster.abc"

// These are the subjects of release 0.9, whose nodes read them during a rolling upgrade.
func TestForms(t *testing.T) {
	burst := string(inbox.AppendBurst(nil, 7, 2))
	for _, c := range []struct{ got, want, burst, publisher string }{
		{burst, "_INBOX_broadcaster.abc.7.2", "_INBOX_broadcaster.abc.7", burst},
		{string(inbox.AppendItem(nil, 7, 2)), burst + ".item", burst, burst + ".item"},
		{inbox.Detour(replysubject.Detour{Number: 64}), "_INBOX_broadcaster.abc.marker.64", "", "_INBOX_broadcaster.abc.marker.64"},
		{inbox.Detour(replysubject.Detour{Number: 64, Publisher: burst}), "_INBOX_broadcaster.abc.marker.64." + burst, "_INBOX_broadcaster.abc.7", burst},
		{inbox.Detour(replysubject.Detour{Number: 1, Publisher: "_INBOX_key.k.x"}), "_INBOX_broadcaster.abc.marker.1._INBOX_key.k.x", "", "_INBOX_key.k.x"},
		{"_INBOX.a.1", "_INBOX.a.1", "", "_INBOX.a.1"},
	} {
		if c.got != c.want || replysubject.BurstOf(c.got) != c.burst || replysubject.Publisher(c.got) != c.publisher {
			t.Errorf("%s: want %+v, got burst %q and publisher %q", c.got, c, replysubject.BurstOf(c.got), replysubject.Publisher(c.got))
		}
	}
}

func TestPlainStatusesOfOneWriteAreABurst(t *testing.T) {
	plain := string(inbox.AppendPlain(nil, 7, 2))
	if token, write := inbox.ParseTransit(plain); token != 2 || write != 7 || replysubject.BurstOf(plain) != string(inbox)+".7" {
		t.Errorf("%s has the token %d, the write %d and the burst %q", plain, token, write, replysubject.BurstOf(plain))
	}
	for reply, want := range map[string]bool{"": true, plain: true, "_INBOX.7.plain2": false, string(inbox.AppendBurst(nil, 7, 2)): false} {
		if replysubject.IsPlain(reply) != want {
			t.Errorf("IsPlain(%q) is not %v", reply, want)
		}
	}
}

func TestRepliesOfBatch(t *testing.T) {
	var replies []byte
	var batch replysubject.Batch
	for _, index := range []int{3, 0} {
		item, ok := replysubject.ParseItem(string(inbox.AppendItem(nil, 7, index)))
		if !ok {
			t.Fatal("not an item")
		}
		batch = item.Batch
		replies = item.AppendReply(replies, fmt.Appendf(nil, "{\"seq\": %d}\n", index))
	}
	var got string
	record := func(call uint64, index int, reply []byte) { got += fmt.Sprintf("%d/%d %s; ", call, index, reply) }
	inbox.ReadReplies(batch.Replies(), append(replies, "-1 {}\nx\n"...), record)
	inbox.ReadReplies(string(inbox.AppendBurst(nil, 8, 1)), []byte("{}"), record)
	isForeign := !inbox.ReadReplies(string(inbox)+"d.8.1", nil, record)
	if want := `7/3 {"seq": 3}; 7/0 {"seq": 0}; 8/1 {}; `; got != want || !isForeign {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzPublisherSurvivesRedirection(f *testing.F) {
	for _, publisher := range []string{"", "_INBOX.a.b", "_R_.x.y", "_INBOX_broadcaster.", "_INBOX_broadcaster.a.1.2.item"} {
		f.Add(publisher)
	}
	f.Fuzz(func(t *testing.T, publisher string) {
		replysubject.BurstOf(publisher)
		replysubject.ParseItem(publisher)
		detour := replysubject.Detour{Number: 5, Publisher: publisher}
		if got, ok := inbox.ParseDetour(inbox.Detour(detour)); !ok || got != detour {
			t.Errorf("got %+v", got)
		}
		replysubject.IsPlain(publisher)
		inbox.ParseTransit(publisher)
		inbox.ParseLink(publisher)
		outside := replysubject.Outside{Publisher: publisher, Unjoined: len(publisher)%2 == 0}
		if got, ok := inbox.ParseOutside(inbox.Outside(outside)); replysubject.FitsOutside(publisher) && (!ok || got != outside) {
			t.Errorf("got %+v", got)
		}
	})
}
