package replysubject

import "github.com/statuswire/statuswire/status"

// Outside is a status that the runs store outside any run.
type Outside struct {
	Publisher string
	// Unjoined means that it is a delta for a run that does not exist.
	Unjoined bool
}

// The token of an Outside is one of these and the encoded reply subject.
const (
	ordinaryPrefix = "r"
	unjoinedPrefix = "u"
)

// FitsOutside reports whether ParseOutside could decode a publisher's reply subject.
func FitsOutside(publisher string) bool {
	_, err := status.ParseUserID(publisher)
	return err == nil
}

// Outside returns the reply subject for o.
func (in Inbox) Outside(o Outside) string {
	prefix := ordinaryPrefix
	if o.Unjoined {
		prefix = unjoinedPrefix
	}
	return string(in) + "." + prefix + status.SafeToken(o.Publisher)
}

// ParseOutside reports false for any other subject.
func (in Inbox) ParseOutside(subject string) (_ Outside, ok bool) {
	token, _ := in.cut(subject)
	if token == "" {
		return Outside{}, false
	}
	publisher, err := status.UserIDFromToken(token[1:])
	return Outside{Publisher: string(publisher), Unjoined: token[:1] == unjoinedPrefix}, err == nil
}
