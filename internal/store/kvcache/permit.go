package kvcache

import "context"

// A permit carries an authorization check in a context, from the code that knows who sent a
// request to the code that writes. The writer repeats the check after every wait.

type permitKey struct{}

// WithPermit returns a context whose writes are allowed only while check returns nil.
func WithPermit(ctx context.Context, check func(context.Context) error) context.Context {
	return context.WithValue(ctx, permitKey{}, check)
}

// CheckPermit returns an error if a write is not allowed now. It returns nil if ctx carries no check.
func CheckPermit(ctx context.Context) error {
	if check, ok := ctx.Value(permitKey{}).(func(context.Context) error); ok {
		return check(ctx)
	}
	return nil
}
