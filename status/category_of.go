package status

// CategoryOf returns the "category" of a payload that is published without a subject, as over
// HTTP. It checks the payload's syntax as Normalize does, but no other field. The error is an
// *Error.
func CategoryOf(payload []byte) (Category, error) {
	payload, env, statusErr := parsePublished(payload)
	if statusErr != nil {
		return "", statusErr
	}
	raw := env.value(payload, fieldCategory)
	switch {
	case raw == nil:
		return "", ErrUnknownCategory.Withf(`category is missing: add one, such as "category":"engine"`)
	case raw[0] != '"':
		return "", ErrUnknownCategory.Withf("category is %s: make it a string", describeType(raw))
	}
	cat, err := ParseCategory(unquote(raw))
	if err != nil {
		return "", ErrUnknownCategory.Withf("%v", err)
	}
	return cat, nil
}
