// Package permit carries an authorization check in a context, from the code that knows who sent a
// request to the code that writes. The writer repeats the check after every wait.
package permit

import "context"

type checkKey struct{}

// With returns a context whose writes are allowed only while check returns nil.
func With(ctx context.Context, check func(context.Context) error) context.Context {
	return context.WithValue(ctx, checkKey{}, check)
}

// Check returns an error if a write is not allowed now. It returns nil if ctx carries no check.
func Check(ctx context.Context) error {
	if check, ok := ctx.Value(checkKey{}).(func(context.Context) error); ok {
		return check(ctx)
	}
	return nil
}
