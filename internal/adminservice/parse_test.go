package adminservice

import (
	"errors"
	"testing"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestCrowdedRequestIsNotDecoded(t *testing.T) {
	const size = 1 << 20
	zeros := testkit.JSONList("0", size)
	for _, tt := range []struct {
		body string
		into any
		want error
	}{
		{`{"id":"c","members":` + zeros + `}`, &admin.CreateRequest{}, admin.ErrInvalid},
		{`{"id":"c","members":` + testkit.JSONList("null", size) + `}`, &importLine{}, admin.ErrInvalid},
		{`{"conversations":` + zeros + `}`, &admin.CreateKeyRequest{}, admin.ErrKeyInvalid},
		{`{"after":` + testkit.JSONFields(size) + `}`, &admin.SessionsRequest{}, admin.ErrBadRequest},
		{testkit.JSONFields(size), &admin.CreateRequest{}, admin.ErrBadRequest},
	} {
		data := []byte(tt.body)
		var err error
		if allocated := testkit.AllocatedBy(func() { err = parse(data, tt.into) }); !errors.Is(err, tt.want) || allocated > size/4 {
			t.Errorf("%.40s: %v after allocating %d bytes, want %v", tt.body, err, allocated, tt.want)
		}
	}
}
