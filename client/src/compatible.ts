// Types for interfaces that programs both use and implement, and that differ between releases. The
// programs in test/compat/testdata check them. A new member needs neither: make it optional.

/**
 * Members that a release added as required. An implementation may omit them, as older programs do,
 * and callers need no check, as newer programs expect. Code of this package that older programs
 * reach must check that they exist.
 */
export type Added<T> = Partial<T> & WithoutUndefined<Partial<T>, T>;

/** The compiler adds no `undefined` to an optional member of a mapped type that already includes `void`. */
type WithoutUndefined<Optional, T> = { [K in keyof Optional]: T[K & keyof T] | Absent };

/** No value has this type, and its intersection with `undefined` is `never`. */
type Absent = { readonly absent: true } & void;

/**
 * A string that a release widened. Older programs read it as a string, and newer ones also pass a
 * number or null. It is checked at run time, and has its exact type in what `createPublisher` returns.
 */
// oxlint-disable-next-line typescript/no-explicit-any -- no other type is both a string and wider
export type Widened = any;
