package streampos

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"strconv"
	"strings"
	"time"
)

// An epoch names a start. Clients treat it as opaque. It has one of two forms, both in base 36.
//
// A stream's first epoch is the time at which its sequences began, in nanoseconds. Every later one has
// five fields of fixed width:
//
//	time       milliseconds since timeOrigin
//	first      the first sequence of the start
//	parent     a digest of the epoch under which the sequence before that was stored
//	random
//	signature  of the stream and the other fields
const (
	firstAt     = 8
	parentAt    = firstAt + 9
	randomAt    = parentAt + 5
	signatureAt = randomAt + 4
	// MaxEpochBytes is the length of the longer form.
	MaxEpochBytes = signatureAt + 6
)

var timeOrigin = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

func newEpoch(stream, parent string, first uint64, at time.Time, key []byte) string {
	epoch := digits(uint64(at.Sub(timeOrigin).Milliseconds()), firstAt) +
		digits(first, parentAt-firstAt) +
		parentDigest(parent) +
		strings.ToLower(rand.Text()[:signatureAt-randomAt])
	return epoch + signature(stream, epoch, key)
}

// digits returns the lowest digits of n.
func digits(n uint64, width int) string {
	text := strings.Repeat("0", width) + strconv.FormatUint(n, 36)
	return text[len(text)-width:]
}

func parentDigest(epoch string) string {
	sum := sha256.Sum256([]byte(epoch))
	return digits(binary.BigEndian.Uint64(sum[:]), randomAt-parentAt)
}

func signature(stream, fields string, key []byte) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("statuswire epoch " + stream + " " + fields))
	return digits(binary.BigEndian.Uint64(mac.Sum(nil)), MaxEpochBytes-signatureAt)
}

func hasFields(epoch string) bool { return len(epoch) == MaxEpochBytes }

func isSigned(epoch, stream string, key []byte) bool {
	return hasFields(epoch) && hmac.Equal([]byte(epoch[signatureAt:]), []byte(signature(stream, epoch[:signatureAt], key)))
}

// firstOf returns the first sequence of an epoch.
func firstOf(epoch string) uint64 {
	if !hasFields(epoch) {
		return 1
	}
	first, _ := strconv.ParseUint(epoch[firstAt:parentAt], 36, 64)
	return first
}

// Began returns the time at which an epoch began, or the zero time if it is invalid.
func Began(epoch string) time.Time {
	if hasFields(epoch) {
		if millis, err := strconv.ParseUint(epoch[:firstAt], 36, 64); err == nil {
			return timeOrigin.Add(time.Duration(millis) * time.Millisecond)
		}
	} else if nanos, err := strconv.ParseInt(epoch, 36, 64); err == nil {
		return time.Unix(0, nanos)
	}
	return time.Time{}
}
